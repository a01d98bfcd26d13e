#include "src/services/primary/lock.h"

#include <absl/strings/str_format.h>

#include <algorithm>
#include <utility>

#include "src/base/log.h"
#include "src/base/quoted.h"
#include "src/services/primary/operations.h"

namespace cairn::primary {

Lock::Lock(Store& store, std::string name, std::string holder, env::Duration lease_time, Tell tell,
           Events events)
    : store_(store),
      name_(std::move(name)),
      holder_(std::move(holder)),
      lease_time_(lease_time),
      tell_(std::move(tell)),
      events_(std::move(events)) {
  Enter();
}

void Lock::Enter() {
  call_ = watch_ = nullptr;
  created_ = 0;
  const auto granted = [this] {
    key_ = name_ + "/" + log::Hex(static_cast<uint64_t>(lease_->id()));
    Read();
  };
  const auto renewed = [this] {
    if (over_) return;
    held_ ? events_.renewed() : Decide();
  };
  lease_.emplace(store_, lease_time_,
                 Lease::Events{.granted = granted,
                               .renewed = renewed,
                               .ended = [this] { OnGone("its lease has ended"); },
                               .refused = [this](const Status& why) { Fail(why); }});
}

// Reads the queue. The first time, it also puts our key.
void Lock::Read() {
  watch_ = nullptr;
  pb::TxnRequest txn;
  if (created_ == 0) {
    IfAbsent(txn, key_);
    SetPut(txn.add_success(), key_, holder_, lease_->id());
    SetRange(txn.add_failure(), name_ + "/", EndOfFolder(name_ + "/"));
  }
  SetRange(txn.add_success(), name_ + "/", EndOfFolder(name_ + "/"));
  call_ = store_.Txn(txn, [this](Result<pb::TxnResponse> answer) { OnRead(std::move(answer)); });
}

void Lock::OnRead(Result<pb::TxnResponse> answer) {
  if (answer.status().code() == StatusCode::kNotFound) return OnGone("its lease has ended");
  if (!answer.ok()) return Fail(answer.status());
  const auto& keys = KeysOf(*answer, answer->responses_size() - 1);
  const auto own = std::find_if(keys.begin(), keys.end(), [this](const mvccpb::KeyValue& kv) {
    return kv.key() == key_ && (created_ == 0 || created_ == kv.create_revision());
  });
  if (own == keys.end()) return OnGone("its key is gone");
  created_ = own->create_revision();
  ahead_.clear();
  for (const mvccpb::KeyValue& kv : keys) {
    if (kv.create_revision() >= created_) continue;
    ahead_[kv.create_revision()] = {kv.key(), kv.value().empty() ? kv.key() : kv.value(),
                                    kv.lease() != 0};
  }
  if (!held_) revision_ = answer->header().revision();

  pb::WatchCreateRequest watch;
  watch.set_key(name_ + "/");
  watch.set_range_end(EndOfFolder(watch.key()));
  watch.set_start_revision(answer->header().revision() + 1);
  watch.add_filters(pb::WatchCreateRequest::NOPUT);
  watch_ = store_.Watch(
      watch, [this](const pb::WatchResponse& response) { OnDeleted(response); },
      [this] { Read(); });
  Decide();
}

void Lock::OnDeleted(const pb::WatchResponse& response) {
  for (const mvccpb::Event& event : response.events()) {
    const std::string& key = event.kv().key();
    if (key == key_) return OnGone("its key is gone");
    if (std::erase_if(ahead_, [&](const auto& claim) { return claim.second.key == key; }) > 0)
      revision_ = event.kv().mod_revision();
  }
  Decide();
}

void Lock::Decide() {
  if (held_ || created_ == 0) return;
  if (!ahead_.empty()) {
    const Rival& first = ahead_.begin()->second;
    if (std::exchange(awaited_, first.key) == first.key) return;
    if (!first.leased) {
      return tell_("waiting for the lock " + Quoted(name_) + ", which the ordinary key " +
                   Quoted(first.key) + " blocks until it is deleted; choose another name");
    }
    return tell_("waiting for the lock " + Quoted(name_) + ", which " +
                 Quoted(first.holder.substr(0, 200)) + " holds");
  }
  if (lease_->lasts_until() - store_.executor().BootTime() < lease_->time() / 2) return;
  held_ = true;
  if (!awaited_.empty())
    tell_("got the lock " + Quoted(name_) + ", with the token " + std::to_string(revision_));
  events_.held();
}

void Lock::OnGone(const std::string& why) {
  if (over_) return;
  if (held_) return Fail({StatusCode::kAborted, why});
  tell_("joining the queue of the lock " + Quoted(name_) + " again, because " + why);
  Enter();
}

void Lock::Fail(const Status& why) {
  call_ = watch_ = nullptr;
  if (!std::exchange(over_, true)) events_.failed(why);
}

void Lock::Release(env::Task done) {
  call_ = watch_ = nullptr;
  const int64_t lease = lease_->id();
  lease_.reset();
  if (lease == 0) return done();
  call_ = Revoke(store_, lease, std::move(done));
}

std::string FenceText(std::string_view key, int64_t token) {
  std::string text;
  for (const char c : key) {
    const bool plain = c > ' ' && c <= '~' && c != '%';
    text += plain ? std::string(1, c) : absl::StrFormat("%%%02X", static_cast<uint8_t>(c));
  }
  return text + "@" + std::to_string(token);
}

}  // namespace cairn::primary
