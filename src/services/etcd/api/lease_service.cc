#include "src/services/etcd/api/lease_service.h"

#include <algorithm>
#include <list>
#include <optional>
#include <span>
#include <utility>
#include <vector>

#include "proto/etcd/rpc.pb.h"
#include "src/base/proto.h"
#include "src/services/etcd/api/calls/message.h"
#include "src/services/etcd/api/calls/propose.h"
#include "src/services/etcd/api/calls/sliced_answer.h"
#include "src/services/etcd/api/calls/stream_caller.h"
#include "src/services/etcd/state/answer.h"
#include "src/services/etcd/state/space_cost.h"
#include "src/services/frontend/call_meter.h"
#include "src/services/frontend/etcd/errors.h"
#include "src/services/frontend/etcd/metadata.h"
#include "src/store/command/command.h"
#include "src/store/lease/expiry_order.h"
#include "src/store/lease/query.h"

namespace cairn::etcd {
namespace {

// Per stream: keep-alives that wait for the leader, and bytes of answers that the client has not
// read. A client above either limit sends faster than it reads.
constexpr size_t kMaxOutstanding = 65536;
constexpr size_t kMaxUnsentBytes = 4 << 20;

Status MalformedAnswer() {
  return {StatusCode::kInternal, "etcdserver: the leader's answer cannot be parsed"};
}

// A longer list is made in slices.
constexpr size_t kMostListedAtOnce = 2000;

// Appends one lease of the answer to LeaseLeases.
void AppendLease(int64_t id, std::string* to) {
  ProtoWriter writer(to);
  const size_t lease = writer.Begin(2);
  writer.Int64(1, id);
  writer.End(lease);
}

}  // namespace

// One client's keep-alives. Its State outlives the stream, for answers that arrive later.
class LeaseService::KeepAliveStream final : public http::StreamHandler {
 public:
  KeepAliveStream(std::shared_ptr<Streams> streams, const http::CallInfo& info,
                  http::StreamCall call)
      : streams_(std::move(streams)),
        number_(++streams_->last),
        wants_leader_(RequiresLeader(info)),
        caller_(service().callers_, info),
        state_(std::make_shared<State>(State{std::move(call), {}, false})) {
    streams_->open.emplace(number_, this);
  }
  ~KeepAliveStream() override { streams_->open.erase(number_); }

  void OnMessage(std::string_view message) override {
    if (streams_->service == nullptr) return;
    if (Status status = service().member_.health(); !status.ok()) {
      return End(Stopped(status));
    }
    etcdserverpb::LeaseKeepAliveRequest request;
    if (!Parse(message, &request)) return End(MalformedRequest());
    if (state_->outstanding.size() >= kMaxOutstanding ||
        state_->call.unsent_bytes() > kMaxUnsentBytes) {
      return End(EtcdError(Reason::kTooManyRequests));
    }
    const int64_t id = request.id();
    state_->outstanding.push_back(id);
    if (service().methods_.caught_up() && Judge(id).ok()) return Ask(id);
    // This member may not know yet what the client is allowed to do.
    service().methods_.CatchUp(Deadline(),
                               [streams = streams_, number = number_, id](const Status& status) {
                                 const auto stream = streams->open.find(number);
                                 if (streams->service != nullptr && stream != streams->open.end())
                                   stream->second->Decide(id, status);
                               });
  }
  void OnHalfClose() override {
    state_->half_closed = true;
    state_->MaybeFinish();
  }
  void OnCancelled() override {}
  // A keep-alive may be repeated, so the next handler answers those that are on their way.
  std::optional<http::Suspended> Suspend() override {
    http::Suspended suspended;
    for (const int64_t id : state_->outstanding)
      ProtoWriter(&suspended.messages.emplace_back()).Int64(1, id);
    state_->call = {};
    return suspended;
  }

  bool wants_leader() const { return wants_leader_; }
  void End(const Status& status) { state_->call.Finish(status); }

 private:
  LeaseService& service() { return *streams_->service; }
  env::Time Deadline() { return service().executor_.Now() + service().limits_.request_timeout; }
  // A user who may not write a lease's keys may not keep them either.
  Status Judge(int64_t id) {
    if (Status status = caller_.Check(); !status.ok()) return status;
    return service().callers_.MayWriteKeysOf(id, caller_.last());
  }
  void Decide(int64_t id, const Status& caught_up) {
    // If there is no leader to ask, what this member knows decides.
    if (!caught_up.ok() && !service().methods_.caught_up()) return End(ToEtcdError(caught_up));
    if (Status status = Judge(id); !status.ok()) return End(status);
    Ask(id);
  }
  void Ask(int64_t id) {
    frontend::MeterKeepAlive(state_->call.ref(), id);
    // Use the current revision. If the lease ends while the answer is on its way, that happens at a
    // later revision.
    std::string header;
    AppendHeader(service().member_.header(), service().store_.revision(), &header);
    service().replica_.AskLeader(lease::Encode({command::QueryKind::kKeepAlive, id}), Deadline(),
                                 [state = state_, id, header = std::move(header)](
                                     const Result<std::string>& answer) mutable {
                                   state->OnAnswer(id, std::move(header), answer);
                                 });
  }

  struct State {
    http::StreamCall call;
    std::list<int64_t> outstanding;  // answers come nearly in this order
    bool half_closed;

    void OnAnswer(int64_t id, std::string header, const Result<std::string>& answer) {
      outstanding.erase(std::ranges::find(outstanding, id));
      if (!answer.ok()) return call.Finish(ToEtcdError(answer.status()));
      const std::optional<int64_t> ttl = lease::DecodeKeepAliveAnswer(*answer);
      if (!ttl.has_value()) return call.Finish(MalformedAnswer());
      ProtoWriter writer(&header);
      writer.Int64(2, id);
      writer.Int64(3, *ttl);  // omitted if 0: the lease does not exist
      call.Send(std::move(header));
      MaybeFinish();
    }
    void MaybeFinish() {
      if (half_closed && outstanding.empty()) call.Finish(OkStatus());
    }
  };

  std::shared_ptr<Streams> streams_;
  const uint64_t number_;
  const bool wants_leader_;
  StreamCaller caller_;
  std::shared_ptr<State> state_;
};

// Answers a list that is too long for one step.
class LeaseService::ListJob final : public SlicedAnswer {
 public:
  ListJob(const LeaseService& service, CallerPtr caller, http::UnaryCall call)
      : SlicedAnswer(service.slices_, service.limits_.reader_timeout, call),
        callers_(service.callers_),
        caller_(std::move(caller)),
        listing_(std::make_unique<lease::LeaseListing>(service.lessor_)),
        order_(service.lessor_, service.keeper_) {
    AppendHeader(service.member_.header(), service.store_.revision(), &header_);
  }

 private:
  Result<bool> Gather(TimeSlice& slice, Pieces* answer) override {
    constexpr size_t kLeasesAtOnce = 64;
    if (!header_.empty()) answer->Add(std::exchange(header_, {}));
    do {
      if (!ids_.empty()) {
        const auto run =
            std::span(ids_).last(std::min(ids_.size(), lease::ExpiryOrder::kRunLeases));
        for (const int64_t id : run) {
          if (Status s = callers_.MayReadKeysOf(id, caller_); !s.ok()) return s;
        }
        order_.Add(run);
        ids_.resize(ids_.size() - run.size());
      } else if (listing_ != nullptr) {
        if (!listing_->Next(&ids_)) listing_.reset();
      } else {
        for (size_t i = 0; i < kLeasesAtOnce; ++i) {
          const std::optional<int64_t> id = order_.Next();
          if (!id.has_value()) return true;
          AppendLease(*id, answer->Tail());
        }
      }
    } while (!slice.Over());
    return false;
  }

  const Callers& callers_;
  const CallerPtr caller_;
  std::unique_ptr<lease::LeaseListing> listing_;  // null once all leases are known
  std::vector<int64_t> ids_;                      // known, and not in order_ yet
  lease::ExpiryOrder order_;
  std::string header_;
};

// The keys of a lease, as this member has them. Keys that are attached or detached during the work
// may or may not be listed. The caller must be allowed to read all of them, so each slice asks again.
class LeaseService::KeysJob final : public SlicedAnswer {
 public:
  // `head`: the part of the answer before the keys.
  KeysJob(const LeaseService& service, CallerPtr caller, http::UnaryCall call, int64_t id,
          std::string head)
      : SlicedAnswer(service.slices_, service.limits_.reader_timeout, call),
        callers_(service.callers_),
        caller_(std::move(caller)),
        lessor_(service.lessor_),
        id_(id),
        head_(std::move(head)) {}

 private:
  Result<bool> Gather(TimeSlice& slice, Pieces* answer) override {
    constexpr size_t kKeysAtOnce = 64;
    if (Status s = callers_.MayReadKeysOf(id_, caller_); !s.ok()) return s;
    if (!head_.empty()) answer->Add(std::exchange(head_, {}));
    do {
      std::vector<std::string> keys = lessor_.Keys(id_, kKeysAtOnce, last_);
      for (const std::string& key : keys) ProtoWriter(answer->Tail()).BytesAlways(5, key);
      for (const std::string& key : keys) bytes_ += key.size();
      if (bytes_ > apply::kMaxAnswerBytes) return AnswerTooLarge();
      if (keys.size() < kKeysAtOnce) return true;
      last_ = std::move(keys.back());
    } while (!slice.Over());
    return false;
  }

  const Callers& callers_;
  const CallerPtr caller_;
  const lease::Lessor& lessor_;
  const int64_t id_;
  std::string head_;
  std::optional<std::string> last_;
  uint64_t bytes_ = 0;
};

LeaseService::LeaseService(Methods& methods, const Callers& callers, replica::Replica& replica,
                           const mvcc::Store& store, const lease::Lessor& lessor,
                           const lease::Keeper& keeper, apply::Applier& applier,
                           const ThisMember& member, frontend::Quota& quota,
                           std::shared_ptr<frontend::SliceQueue> slices, const Limits& limits)
    : methods_(methods),
      callers_(callers),
      replica_(replica),
      store_(store),
      lessor_(lessor),
      keeper_(keeper),
      applier_(applier),
      member_(member),
      quota_(quota),
      slices_(std::move(slices)),
      executor_(slices_->executor()),
      limits_(limits),
      streams_(std::make_shared<Streams>(Streams{this})),
      leader_loss_(executor_, member_, limits_.election_timeout, [this] {
        streams_->ForEach([](KeepAliveStream& stream) {
          if (stream.wants_leader()) stream.End(NoLeader());
        });
      }) {
  methods.HandleWithLeader("/etcdserverpb.Lease/LeaseGrant", this, &LeaseService::Grant);
  methods.HandleWithLeader("/etcdserverpb.Lease/LeaseRevoke", this, &LeaseService::Revoke);
  methods.HandleWithLeader("/etcdserverpb.Lease/LeaseTimeToLive", this, &LeaseService::TimeToLive);
  methods.HandleWithLeader("/etcdserverpb.Lease/LeaseLeases", this, &LeaseService::Leases);
  methods.HandleStream("/etcdserverpb.Lease/LeaseKeepAlive", this, &LeaseService::KeepAlive);
}

LeaseService::~LeaseService() { streams_->service = nullptr; }

std::unique_ptr<http::StreamHandler> LeaseService::KeepAlive(const http::CallInfo& info,
                                                             http::StreamCall call) {
  return std::make_unique<KeepAliveStream>(streams_, info, std::move(call));
}

void LeaseService::Grant(const http::CallInfo& info, std::string_view message,
                         http::UnaryCall call) {
  etcdserverpb::LeaseGrantRequest request;
  if (!Parse(message, &request)) return call.Fail(MalformedRequest());
  if (request.ttl() > lease::kMaxTtl) return call.Fail(EtcdError(Reason::kTtlTooLarge));
  const Result<Conditions> conditions =
      callers_.ConditionsOf(info, command::Kind::kLeaseGrant, message);
  if (!conditions.ok()) return call.Fail(conditions.status());
  if (!Admit(quota_, apply::kLeaseGrantCost, call)) return;
  // Members may choose differently, so the values are fixed here and stored in the entry.
  while (request.id() == 0) {
    request.set_id(static_cast<int64_t>(executor_.random().Next() >> 1));
  }
  request.set_ttl(std::max(request.ttl(), limits_.min_lease_ttl));
  Propose(methods_.proposer(), command::Kind::kLeaseGrant, *conditions, methods_.Deadline(info),
          request.SerializeAsString(), std::move(call));
}

void LeaseService::Revoke(const http::CallInfo& info, std::string_view message,
                          http::UnaryCall call) {
  etcdserverpb::LeaseRevokeRequest request;
  if (!Parse(message, &request)) return call.Fail(MalformedRequest());
  const Result<Conditions> conditions =
      callers_.ConditionsOf(info, command::Kind::kLeaseRevoke, message);
  if (!conditions.ok()) return call.Fail(conditions.status());
  Propose(methods_.proposer(), command::Kind::kLeaseRevoke, *conditions, methods_.Deadline(info),
          message, std::move(call));
}

void LeaseService::TimeToLive(const http::CallInfo& info, std::string_view message,
                              http::UnaryCall call) {
  etcdserverpb::LeaseTimeToLiveRequest request;
  if (!Parse(message, &request)) return call.Fail(MalformedRequest());
  const Result<CallerPtr> caller = callers_.Of(info);
  if (!caller.ok()) return call.Fail(caller.status());
  const env::Time deadline = methods_.Deadline(info);
  replica_.AskLeader(
      lease::Encode({command::QueryKind::kTimeToLive, request.id()}), deadline,
      [this, id = request.id(), keys = request.keys(), caller = *caller, deadline,
       call](Result<std::string> answer) mutable {
        if (call.cancelled()) return;
        if (!answer.ok()) return call.Fail(ToEtcdError(answer.status()));
        const std::optional<lease::TimeToLive> found = lease::DecodeTimeToLive(*answer);
        if (!found.has_value()) return call.Fail(MalformedAnswer());
        if (keys && found->granted != 0) return ReadKeys(id, *found, caller, deadline, call);
        // The header tells this member's revision, which must not lie before an acknowledged write.
        replica_.ReadIndex(deadline, [this, id, found, caller, call](const Status& status) mutable {
          if (call.cancelled()) return;
          if (!status.ok()) return call.Fail(ToEtcdError(status));
          if (Status s = callers_.IsSomebody(caller); !s.ok()) return call.Fail(s);
          call.Reply(HeadOf(id, *found));
        });
      });
}

std::string LeaseService::HeadOf(int64_t id, const lease::TimeToLive& found) const {
  std::string head;
  AppendHeader(member_.header(), store_.revision(), &head);
  ProtoWriter writer(&head);
  writer.Int64(2, id);
  writer.Int64(3, found.granted == 0 ? -1 : found.remaining);
  writer.Int64(4, found.granted);
  return head;
}

// Only the leader knows the remaining time, but every member has the keys. There may be many, so
// they are read here, once this member has caught up with the leader.
void LeaseService::ReadKeys(int64_t id, const lease::TimeToLive& found, CallerPtr caller,
                            env::Time deadline, http::UnaryCall call) {
  replica_.ReadIndex(
      deadline, [this, id, found, caller = std::move(caller), call](const Status& status) mutable {
        if (call.cancelled()) return;
        if (!status.ok()) return call.Fail(ToEtcdError(status));
        BetweenEntries(call, [this, id, found, caller = std::move(caller), call]() mutable {
          SlicedAnswer::Start(
              std::make_unique<KeysJob>(*this, std::move(caller), call, id, HeadOf(id, found)));
        });
      });
}

// Runs `work` when no entry is partly applied, because clients must never see part of an entry.
void LeaseService::BetweenEntries(http::UnaryCall call, env::Task work) {
  between_entries_.push_back({call, std::move(work)});
  applier_.BetweenEntries([streams = streams_] {
    if (streams->service != nullptr) streams->service->DoBetweenEntries();
  });
}

void LeaseService::DoBetweenEntries() {
  for (Waiting& waiting : std::exchange(between_entries_, {})) {
    if (!waiting.call.cancelled()) waiting.work();
  }
}

void LeaseService::Leases(const http::CallInfo& info, std::string_view, http::UnaryCall call) {
  const Result<CallerPtr> caller = callers_.Of(info);
  if (!caller.ok()) return call.Fail(caller.status());
  replica_.ReadIndex(
      methods_.Deadline(info), [this, caller = *caller, call](const Status& status) mutable {
        if (call.cancelled()) return;
        if (!status.ok()) return call.Fail(ToEtcdError(status));
        BetweenEntries(call, [this, caller = std::move(caller), call] { List(caller, call); });
      });
}

// As in etcd, the caller must be allowed to read all keys of all leases.
void LeaseService::List(const CallerPtr& caller, http::UnaryCall call) {
  if (Status s = callers_.IsSomebody(caller); !s.ok()) return call.Fail(s);
  if (lessor_.count() > kMostListedAtOnce) {
    return SlicedAnswer::Start(std::make_unique<ListJob>(*this, caller, call));
  }
  std::string reply;
  AppendHeader(member_.header(), store_.revision(), &reply);
  const std::vector<int64_t> ids = lessor_.Ids();
  for (const int64_t id : ids) {
    if (Status s = callers_.MayReadKeysOf(id, caller); !s.ok()) return call.Fail(s);
  }
  lease::ExpiryOrder order(lessor_, keeper_);
  order.Add(ids);
  while (const std::optional<int64_t> id = order.Next()) AppendLease(*id, &reply);
  call.Reply(std::move(reply));
}

void LeaseService::OnReplicaChanged() {
  if (!member_.health().ok()) {
    // The replica may have stopped in the middle of an entry, which will then never finish.
    for (Waiting& waiting : std::exchange(between_entries_, {})) {
      waiting.call.Fail(EtcdError(Reason::kStopped));
    }
  }
  leader_loss_.OnReplicaChanged();
}

}  // namespace cairn::etcd
