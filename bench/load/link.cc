#include "bench/load/link.h"

#include <algorithm>
#include <utility>

#include "src/base/proto.h"

namespace cairn::load {
namespace {

constexpr env::Duration kReconnectAfter = env::milliseconds(50);

}  // namespace

Link::Link(const env::Env& env, const Options& options, Login& login, LinkOwner& owner,
           size_t number)
    : slots(options.streams),
      env_(env),
      options_(options),
      login_(login),
      owner_(owner),
      number_(number) {
  Open();
}

void Link::Open() {
  lost_ = stale_ = false;
  token_ = login_.number();
  stream_ = {};
  slot_of_lease_.clear();
  client_ = Connect(env_, options_, number_, attempts_++, login_.token(), [this](const Status&) {
    lost_ = true;
    lost_at_ = env_.executor.Now();
  });
  put = client_->AddMethod("/etcdserverpb.KV/Put");
  range = client_->AddMethod("/etcdserverpb.KV/Range");
  txn = client_->AddMethod("/etcdserverpb.KV/Txn");
  grant = client_->AddMethod("/etcdserverpb.Lease/LeaseGrant");
  keep_alive_ = client_->AddMethod("/etcdserverpb.Lease/LeaseKeepAlive");
  authenticate = client_->AddMethod(kAuthenticate);
  if (!options_.path.empty()) call = client_->AddMethod(options_.path);
}

bool Link::MustLogInAgain(const Status& status) {
  if (!login_.IsStale(status)) return false;
  stale_ = true;
  return true;
}

bool Link::MaybeReconnect(env::Time now) {
  if (stale_) {
    login_.Renew(token_);
    const bool idle =
        std::none_of(slots.begin(), slots.end(), [](const Slot& s) { return s.busy; });
    if (idle && login_.number() != token_) Open();
    return false;  // no connection was lost
  }
  if (!client_->open() && !lost_ && client_->in_flight() == 0) {  // closed by the server
    lost_ = true;
    lost_at_ = now;
  }
  if (!lost_ || now - lost_at_ < kReconnectAfter) return false;
  Open();
  return true;
}

void Link::Unary(http::ClientMethod method, std::string_view message, uint32_t slot) {
  slots[slot].busy = true;
  client_->Unary(method, message, this, slot,
                 env::Duration(static_cast<int64_t>(options_.timeout_seconds * 1e9)));
}

void Link::KeepAlive(RequestMaker& requests, uint32_t slot) {
  if (stream_ == http::ClientCallId{}) stream_ = client_->OpenStream(keep_alive_, this);
  const uint64_t lease = slots[slot].item;
  slots[slot].busy = true;
  slot_of_lease_[lease] = slot;
  client_->Send(stream_, requests.KeepAlive(static_cast<int64_t>(lease)));
}

void Link::Answer(uint32_t slot, const Status& status, std::string_view message) {
  slots[slot].busy = false;
  owner_.OnAnswer(*this, slot, status, message);
}

void Link::OnReply(uint64_t tag, const Status& status, std::string_view message) {
  Answer(static_cast<uint32_t>(tag), status, message);
}

void Link::OnMessage(std::string_view message) {
  uint64_t id = 0, ttl = 0;
  ProtoReader reader(message);
  while (reader.Next()) {
    if (reader.key() == ProtoKey(2, ProtoType::kVarint)) id = reader.varint();
    if (reader.key() == ProtoKey(3, ProtoType::kVarint)) ttl = reader.varint();
  }
  const auto it = slot_of_lease_.find(id);
  if (it == slot_of_lease_.end()) return;  // not an answer to one of our requests
  const uint32_t slot = it->second;
  slot_of_lease_.erase(it);
  Answer(slot, ttl > 0 ? OkStatus() : Status(StatusCode::kNotFound, "the lease has expired"), {});
}

void Link::OnDone(const Status& status) {
  stream_ = {};
  const Status why =
      status.ok() ? Status(StatusCode::kUnavailable, "the server ended the stream") : status;
  for (const auto& [lease, slot] : std::exchange(slot_of_lease_, {})) Answer(slot, why, {});
}

}  // namespace cairn::load
