#include "src/services/primary/claim.h"

#include <utility>

#include "src/services/primary/operations.h"

namespace cairn::primary {
namespace {

// For machines whose clocks are behind. It is part of the format, because a claim's length is
// computed from its TTL.
constexpr env::seconds kClaimOutlasts = std::chrono::hours(24);

int64_t StartOfPeriod(const env::Executor& clock, env::seconds length) {
  const int64_t now = clock.UnixNanos() / 1'000'000'000;
  return now - now % length.count();
}

}  // namespace

Claim::Claim(Store& store, const std::string& name, env::seconds length, std::string holder,
             Events events)
    : store_(store),
      length_(length),
      key_(name + ".once/" + std::to_string(StartOfPeriod(store.executor(), length))),
      holder_(std::move(holder)),
      events_(std::move(events)) {
  Read();
}

std::string Claim::KeyFor(env::seconds length) const {
  return key_ + "+" + std::to_string(length.count());
}

void Claim::Take() {
  call_ = watch_ = nullptr;
  const auto granted = [this] {
    lease_ = granting_->id();
    granting_.reset();
    Read();
  };
  granting_.emplace(store_, length_ + kClaimOutlasts,
                    Lease::Events{.granted = granted,
                                  .renewed = nullptr,
                                  .ended = nullptr,
                                  .refused = [this](const Status& why) { events_.decided(why); }});
}

void Claim::Read() {
  watch_ = nullptr;
  pb::TxnRequest txn;
  SetRange(txn.add_success(), KeyFor(length_));
  SetRange(txn.add_success(), key_);
  call_ = store_.Txn(txn, [this](Result<pb::TxnResponse> answer) { OnRead(std::move(answer)); });
}

void Claim::OnRead(Result<pb::TxnResponse> answer) {
  if (!answer.ok()) return events_.decided(answer.status());
  revision_ = answer->header().revision();
  occupied_at_ = 0;
  const bool has_own_key = !KeysOf(*answer, 0).empty();
  const auto& found = KeysOf(*answer, has_own_key ? 0 : 1);
  if (found.empty()) return OnOpen();
  const mvccpb::KeyValue& claim = found[0];
  // Our request may have been carried out twice.
  if (lease_ != 0 && claim.lease() == lease_) return events_.decided(true);
  // A key without a lease is an operator's, who wants the run skipped.
  if (has_own_key || claim.lease() == 0) return Lose();
  occupied_at_ = claim.mod_revision();
  pb::LeaseTimeToLiveRequest request;
  request.set_id(claim.lease());
  call_ = store_.Call("/etcdserverpb.Lease/LeaseTimeToLive", request.SerializeAsString(),
                      [this](const Result<std::string>& told) { OnOccupantsLease(told); });
}

void Claim::OnOccupantsLease(const Result<std::string>& answer) {
  const auto lease = answer.ok() ? Parsed<pb::LeaseTimeToLiveResponse>(*answer) : answer.status();
  if (!lease.ok()) return events_.decided(lease.status());
  env::seconds(lease->grantedttl()) == length_ + kClaimOutlasts ? Lose() : OnOpen();
}

void Claim::OnOpen() {
  if (lease_ != 0) return Put();
  pb::WatchCreateRequest watch;
  watch.set_key(key_);
  watch.set_range_end(KeyFor(length_) + '\0');
  watch.set_start_revision(revision_ + 1);
  watch_ = store_.Watch(
      watch, [this](const pb::WatchResponse&) { Read(); }, [this] { Read(); });
  if (const auto open = std::exchange(events_.open, nullptr)) open();
}

void Claim::Put() {
  pb::TxnRequest txn;
  IfAbsent(txn, KeyFor(length_));
  IfModifiedAt(txn, key_, occupied_at_);
  SetPut(txn.add_success(), occupied_at_ == 0 ? key_ : KeyFor(length_), holder_, lease_);
  call_ = store_.Txn(txn, [this](const Result<pb::TxnResponse>& answer) {
    if (!answer.ok()) return events_.decided(answer.status());
    answer->succeeded() ? events_.decided(true) : Read();
  });
}

void Claim::Lose() {
  if (lease_ == 0) return events_.decided(false);
  call_ = Revoke(store_, lease_, [this] { events_.decided(false); });
}

}  // namespace cairn::primary
