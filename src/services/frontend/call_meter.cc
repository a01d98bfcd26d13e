#include "src/services/frontend/call_meter.h"

#include <map>
#include <memory>
#include <optional>
#include <utility>
#include <vector>

#include "src/base/lifetime.h"
#include "src/base/proto.h"
#include "src/net/http/session.h"
#include "src/net/http/sites.h"
#include "src/services/frontend/etcd/errors.h"
#include "src/services/frontend/traffic/pass.h"
#include "src/store/auth/rights.h"

namespace cairn::frontend {
namespace {

struct MeteredStore {
  env::Executor& executor;
  traffic::Meter& meter;
  AuditedStore audited;
  MeterHooks hooks;
};

// Such as KV/Put. Empty if the call is not for data, or if another site tells of it.
std::string_view MeteredName(const MeteredStore& store, const http::CallInfo& info) {
  if (info.known != nullptr) return {};  // a part of another call
  const std::string_view call = info.path.substr(info.path.rfind('.') + 1);
  const bool data = call.starts_with("KV/") || call.starts_with("Lease/") ||
                    call == "Watch/Watch" || info.path.starts_with("/v3");
  return data && store.audited.part != AuditedStore::Part::kRoot ? call : "";
}

// The key of a DeleteRange without an end, or nothing.
std::string_view SingleKeyOf(std::string_view deletion) {
  return BytesIn(deletion, 2).empty() ? BytesIn(deletion, 1) : "";
}

// The key of a transaction whose only request deletes one key, or nothing.
std::string_view OnlyDeletionOf(std::string_view txn) {
  std::string_view key;
  int requests = 0;
  for (ProtoReader r(txn); r.Next();) {
    if (r.key() != ProtoKey(2, ProtoType::kBytes) && r.key() != ProtoKey(3, ProtoType::kBytes))
      continue;
    ++requests;
    // Of several kinds in one request, the last one counts.
    for (ProtoReader op(r.bytes()); op.Next();)
      key = op.key() == ProtoKey(3, ProtoType::kBytes) ? SingleKeyOf(op.bytes()) : "";
  }
  return requests == 1 ? key : "";
}

// etcd's clients release a lock with one of these calls, or by deleting its key.
bool Releases(const MeteredStore& store, std::string_view call, std::string_view message) {
  if (call == "Lease/LeaseRevoke" || call == "Election/Resign") return true;
  const std::string_view key = call == "KV/DeleteRange" ? SingleKeyOf(message)
                               : call == "KV/Txn"       ? OnlyDeletionOf(message)
                               : call == "Lock/Unlock"  ? BytesIn(message, 1)
                                                        : "";
  return !key.empty() && store.hooks.may_be_lock(key);
}

class MeterNote final : public http::CallNote {
 public:
  MeterNote(const MeteredStore& store, const http::CallInfo& info, std::string_view call)
      : executor_(store.executor),
        meter_(store.meter),
        pass_(executor_, &store.meter),
        call_(call),
        client_(info.peer),
        store_(store.audited.name) {
    pass_.SetUser(UserOfCluster(store_, store.audited.identify(info).user));
  }

  traffic::Pass& pass() { return pass_; }
  void OnRequest(std::string_view message) {
    received_ = message.size();
    if (pass_.watched() && !call_.starts_with("Lease/") && call_ != "KV/Compact")
      key_ = FirstKeyOfCall(call_, message).substr(0, traffic::Watches::kMostTextBytes);
  }
  // It lasts as long as its client likes, so only its bytes say something.
  void SetEndless() { endless_ = true; }
  void OnKeepAlive(int64_t lease) {
    constexpr size_t kMostLeasesOfStream = 8;
    Tell({});
    if (leases_.size() == kMostLeasesOfStream || leases_.contains(lease)) return;
    leases_.try_emplace(lease, meter_, traffic::Spelled(traffic::Service::kEtcd, store_), lease,
                        traffic::ClientName(pass_.user(), client_));
  }

  void OnSent(size_t bytes) override {
    if (endless_) return Tell({.sent = bytes, .ended = false});
    sent_ += bytes;
    pass_.Pay({.bytes = bytes});
  }
  void OnEnded(const Status& status) override {
    if (endless_ && status.ok()) return;
    Tell({.error = status.message(),
          .received = received_,
          .sent = sent_,
          .took = endless_ ? 0 : (executor_.NowExact() - began_).count()});
  }

 private:
  void Tell(traffic::Event event) {
    if (!pass_.watched()) return;
    event.call = call_;
    event.client = client_;
    event.target = store_;
    event.key = key_;
    pass_.Record(event);
  }

  env::Executor& executor_;
  traffic::Meter& meter_;
  const env::Time began_ = executor_.Now();
  traffic::Pass pass_;
  const std::string call_, client_, store_;
  std::string key_;
  size_t received_ = 0, sent_ = 0;
  bool endless_ = false;
  std::map<int64_t, traffic::Meter::Ownership> leases_;
};

void Follow(http::CallRef call, std::unique_ptr<MeterNote> note) {
  if (http::Session* const session = call.session())
    session->SetNote(call, std::move(note), http::CallNote::kOfMeter);
}

// A call that has not reached its handler. The call owns it, so a client that leaves frees its place.
struct WaitingCall {
  WaitingCall(const http::CallInfo& info, std::unique_ptr<MeterNote> its_note)
      : path(info.path),
        peer(info.peer),
        common_name(info.common_name),
        site(info.site),
        metadata(info.metadata.begin(), info.metadata.end()),
        deadline(info.deadline),
        request{std::string(info.resumed)},
        note(std::move(its_note)) {}
  WaitingCall(WaitingCall&&) = default;
  ~WaitingCall() {
    if (note)
      note->OnEnded({StatusCode::kCancelled, "it ended while it waited for the user's limit"});
  }

  http::CallInfo Info() const {
    return {path, peer, common_name, nullptr, deadline, metadata, site, request.state};
  }

  std::string path, peer, common_name, site;
  std::vector<std::string> metadata;
  env::Time deadline;
  http::Suspended request;
  std::unique_ptr<MeterNote> note;
};

class WaitingUnary final : public http::AnswerMaker {
 public:
  using Then = absl::AnyInvocable<void(const http::CallInfo&, std::string_view message)>;

  // The result ends the wait. So does a store that leaves, because the session has not kept the call's
  // metadata, and could not start it again elsewhere. `note` may be null.
  static env::Task Hold(env::Executor& executor, const http::CallInfo& info,
                        std::string_view message, http::UnaryCall call,
                        std::unique_ptr<MeterNote> note, Then then) {
    std::unique_ptr<WaitingUnary> waiting(
        new WaitingUnary(executor, WaitingCall(info, std::move(note)), call, std::move(then)));
    waiting->waiting_.request.messages.emplace_back(message);
    env::Task end = waiting->lifetime_.Guard([own = waiting.get()] { own->GoOn(); });
    call.Attach(std::move(waiting));
    if (http::Session* const session = call.ref().session()) session->LeaveAdmission(call.ref());
    return end;
  }

  std::optional<http::Suspended> Suspend() override {
    soon_.Soon([this] { GoOn(); });
    return std::nullopt;
  }

 private:
  WaitingUnary(env::Executor& executor, WaitingCall waiting, http::UnaryCall call, Then then)
      : waiting_(std::move(waiting)), call_(call), then_(std::move(then)), soon_(executor) {}

  void GoOn() {
    if (call_.cancelled()) return;
    WaitingCall due = std::move(waiting_);
    Then then = std::move(then_);
    http::UnaryCall call = call_;
    call.Attach(nullptr);  // destroys this
    if (due.note) {
      due.note->pass().Hurry();
      Follow(call.ref(), std::move(due.note));
    }
    then(due.Info(), due.request.messages.front());
  }

  WaitingCall waiting_;
  http::UnaryCall call_;
  Then then_;
  env::Timer soon_;
  Lifetime lifetime_;
};

// For a stream with one request.
class WaitingStream final : public http::StreamHandler {
 public:
  WaitingStream(WaitingCall waiting, http::StreamCall call, http::StreamFactory& open)
      : waiting_(std::move(waiting)), call_(call) {
    waiting_.note->pass().Then([this, &open] {
      if (call_.cancelled()) return;
      Follow(call_.ref(), std::move(waiting_.note));
      handler_ = open(waiting_.Info(), call_);
      for (const std::string& message : std::exchange(waiting_.request.messages, {}))
        OnMessage(message);
      if (half_closed_) OnHalfClose();
    });
  }

  void OnMessage(std::string_view message) override {
    if (goes_on()) return handler_->OnMessage(message);
    if (waiting_.request.messages.empty()) waiting_.request.messages.emplace_back(message);
  }
  void OnHalfClose() override {
    half_closed_ = true;
    if (goes_on()) handler_->OnHalfClose();
  }
  void OnCancelled() override {
    if (handler_) handler_->OnCancelled();
  }
  void OnDrained() override {
    if (goes_on()) handler_->OnDrained();
  }
  std::optional<http::Suspended> Suspend() override {
    if (!waiting_.note) return handler_ ? handler_->Suspend() : std::nullopt;
    waiting_.note.reset();  // it will wait again, wherever it goes on
    return std::move(waiting_.request);
  }

 private:
  bool goes_on() const { return handler_ != nullptr && !call_.cancelled(); }

  WaitingCall waiting_;
  http::StreamCall call_;
  bool half_closed_ = false;
  std::unique_ptr<http::StreamHandler> handler_;
};

void PassIdentified(const MeteredStore& store, const http::CallInfo& info, std::string_view message,
                    http::UnaryCall call, http::UnaryHandler& handler) {
  const std::string_view name = MeteredName(store, info);
  auto note = std::make_unique<MeterNote>(store, info, name);
  note->OnRequest(message);
  traffic::Pass& pass = note->pass();
  const traffic::Cost cost{1, message.size()};
  if (store.meter.has_limits() && Releases(store, name, message)) {
    pass.Pay(cost);
  } else if (pass.QueueIsFull()) {
    Follow(call.ref(), std::move(note));
    return call.Fail(etcd::EtcdError(Reason::kTooManyRequests));
  } else if (!pass.MayGo(cost)) {
    const auto serve = [&handler, call](const http::CallInfo& later, std::string_view bytes) {
      handler(later, bytes, call);
    };
    return pass.Then(
        WaitingUnary::Hold(store.executor, info, message, call, std::move(note), serve));
  }
  Follow(call.ref(), std::move(note));
  handler(info, message, call);
}

void PassUnaryCall(const MeteredStore& store, const http::CallInfo& info, std::string_view message,
                   http::UnaryCall call, http::UnaryHandler& handler) {
  const bool counts = store.meter.watched() || store.meter.has_limits();
  if (!counts || MeteredName(store, info).empty() || call.cancelled()) [[likely]]
    return handler(info, message, call);
  if (!store.hooks.knows_caller || store.hooks.knows_caller(info))
    return PassIdentified(store, info, message, call, handler);
  const auto again = [&store, &handler, call](const http::CallInfo& later, std::string_view bytes) {
    PassIdentified(store, later, bytes, call, handler);
  };
  store.hooks.learn_caller(info,
                           WaitingUnary::Hold(store.executor, info, message, call, nullptr, again));
}

// Watches and keep-alives never wait. They get a note in any case, because a reader may come later.
std::unique_ptr<http::StreamHandler> PassStreamCall(const MeteredStore& store,
                                                    const http::CallInfo& info,
                                                    http::StreamCall call,
                                                    http::StreamFactory& open) {
  const std::string_view name = MeteredName(store, info);
  if (name.empty()) return open(info, call);
  auto note = std::make_unique<MeterNote>(store, info, name);
  if (name != "KV/RangeStream") {
    note->SetEndless();
  } else if (note->pass().QueueIsFull()) {
    Follow(call.ref(), std::move(note));
    call.Finish(etcd::EtcdError(Reason::kTooManyRequests));
    return nullptr;
  } else if (!note->pass().MayGo({.requests = 1})) {
    return std::make_unique<WaitingStream>(WaitingCall(info, std::move(note)), call, open);
  }
  Follow(call.ref(), std::move(note));
  return open(info, call);
}

}  // namespace

void MeterCalls(http::Site& site, env::Executor& executor, traffic::Meter* meter,
                const AuditedStore& store, MeterHooks hooks) {
  if (meter == nullptr) return;
  const MeteredStore metered{executor.loop(), *meter, store, std::move(hooks)};
  site.SetGate({std::bind_front(PassUnaryCall, metered), std::bind_front(PassStreamCall, metered)});
}

void MeterKeepAlive(http::CallRef call, int64_t lease) {
  http::Session* const session = call.session();
  const auto* const notes = session != nullptr ? session->NotesOf(call) : nullptr;
  if (notes == nullptr || !(*notes)[MeterNote::kOfMeter]) return;
  static_cast<MeterNote&>(*(*notes)[MeterNote::kOfMeter]).OnKeepAlive(lease);
}

std::string UserOfCluster(std::string_view store, std::string_view caller) {
  if (caller.empty() || store == "default") return std::string(caller);
  if (caller.starts_with(auth::kOfCluster))
    return std::string(caller.substr(auth::kOfCluster.size()));
  return std::string(caller).append("@").append(store);
}

}  // namespace cairn::frontend
