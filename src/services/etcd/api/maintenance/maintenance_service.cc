#include "src/services/etcd/api/maintenance/maintenance_service.h"

#include <algorithm>
#include <optional>
#include <string>
#include <utility>

#include "proto/etcd/rpc.pb.h"
#include "src/services/etcd/api/calls/message.h"
#include "src/services/etcd/api/calls/propose.h"
#include "src/services/etcd/api/version.h"
#include "src/services/etcd/state/answer.h"
#include "src/services/etcd/state/appliers/alarm_applier.h"
#include "src/services/etcd/state/appliers/membership_applier.h"
#include "src/services/frontend/etcd/errors.h"

namespace cairn::etcd {
namespace {

// Two or three numbers with points between them, such as 3.5.
bool IsVersion(std::string_view text) {
  int numbers = 0;
  while (true) {
    const size_t digits = std::min(text.find_first_not_of("0123456789"), text.size());
    ++numbers;
    if (digits == 0) return false;
    if (digits == text.size()) return numbers == 2 || numbers == 3;
    if (text[digits] != '.') return false;
    text.remove_prefix(digits + 1);
  }
}

}  // namespace

MaintenanceService::MaintenanceService(Methods& methods, const Callers& callers,
                                       replica::Replica& replica, mvcc::Store& store,
                                       const membership::Cluster& cluster,
                                       const alarm::Alarms& alarms, const ThisMember& member,
                                       const frontend::Quota& quota, HashQueue& hashes)
    : methods_(methods),
      callers_(callers),
      replica_(replica),
      store_(store),
      cluster_(cluster),
      alarms_(alarms),
      member_(member),
      quota_(quota),
      hashes_(hashes),
      defragmentation_(store) {
  methods.HandleUnary("/etcdserverpb.Maintenance/Status", this, &MaintenanceService::GetStatus,
                      Methods::Needs::kNothing);
  methods.HandleWithLeader("/etcdserverpb.Maintenance/Alarm", this, &MaintenanceService::Alarm);
  methods.HandleUnary("/etcdserverpb.Maintenance/Defragment", this,
                      &MaintenanceService::ForRoot<&MaintenanceService::Defragment>);
  methods.HandleUnary("/etcdserverpb.Maintenance/MoveLeader", this,
                      &MaintenanceService::ForRoot<&MaintenanceService::MoveLeader>);
  methods.HandleUnary("/etcdserverpb.Maintenance/Downgrade", this,
                      &MaintenanceService::ForRoot<&MaintenanceService::Downgrade>);
  methods.HandleUnary("/etcdserverpb.Maintenance/Hash", this,
                      &MaintenanceService::ForRoot<&MaintenanceService::Hash>);
  methods.HandleUnary("/etcdserverpb.Maintenance/HashKV", this,
                      &MaintenanceService::ForRoot<&MaintenanceService::HashKv>);
}

template <auto handler>
void MaintenanceService::ForRoot(const http::CallInfo& info, std::string_view message,
                                 http::UnaryCall call) {
  const Result<CallerPtr> caller = callers_.Of(info);
  if (!caller.ok()) return call.Fail(caller.status());
  if (callers_.MayAdminister(*caller).ok()) return (this->*handler)(message, std::move(call));
  // This member may not know yet that the caller has the role.
  methods_.AfterCatchUp(info, message, std::move(call),
                        [this, caller = *caller](std::string_view bytes, http::UnaryCall& held) {
                          const Status may = callers_.MayAdminister(caller);
                          if (!may.ok()) return held.Fail(may);
                          (this->*handler)(bytes, held);
                        });
}

void MaintenanceService::GetStatus(const http::CallInfo& info, std::string_view message,
                                   http::UnaryCall call) {
  const Result<CallerPtr> caller = callers_.Of(info);
  if (!caller.ok()) return call.Fail(caller.status());
  etcdserverpb::StatusRequest request;
  if (!Parse(message, &request)) return call.Fail(MalformedRequest());
  const Status known = callers_.IsSomebody(*caller);
  if (known.ok()) return AnswerStatus(call);
  // This member may not know the caller yet. Without a leader, nobody can tell it more.
  if (!member_.has_leader()) return call.Fail(known);
  methods_.AfterCatchUp(info, message, std::move(call),
                        [this, caller = *caller](std::string_view, http::UnaryCall& held) {
                          if (Status s = callers_.IsSomebody(caller); !s.ok()) return held.Fail(s);
                          AnswerStatus(held);
                        });
}

void MaintenanceService::AnswerStatus(http::UnaryCall& call) {
  const raft::NodeStatus node = replica_.status();
  const mvcc::StoreStats store = store_.stats();
  etcdserverpb::StatusResponse response;
  response.mutable_header()->set_cluster_id(cluster_.id().value);
  response.mutable_header()->set_member_id(member_.id().value);
  response.mutable_header()->set_revision(store.revision);
  response.mutable_header()->set_raft_term(node.term.value);
  response.set_version(std::string(kServerVersion));
  response.set_dbsize(static_cast<int64_t>(frontend::DataBytes(store)));
  response.set_dbsizeinuse(static_cast<int64_t>(frontend::DataBytes(store)));
  response.set_dbsizequota(quota_.limit());
  response.set_storageversion(std::string(kClusterApiVersion));
  response.mutable_downgradeinfo();
  response.set_leader(replica_.leader().value);
  response.set_raftindex(node.commit_index.value);
  response.set_raftterm(node.term.value);
  response.set_raftappliedindex(store_.applied().index.value);
  response.set_islearner(member_.is_learner());
  if (!member_.has_leader()) response.add_errors(NoLeader().message());
  if (const Status health = member_.health(); !health.ok()) {
    response.add_errors(Stopped(health).message());
  }
  for (const alarm::Alarm& alarm : alarms_.Get(alarm::Type::kNone)) {
    response.add_errors(alarm::ToString(alarm));
  }
  call.Reply(response.SerializeAsString());
}

void MaintenanceService::Alarm(const http::CallInfo& info, std::string_view message,
                               http::UnaryCall call) {
  etcdserverpb::AlarmRequest request;
  if (!Parse(message, &request)) return call.Fail(MalformedRequest());
  switch (request.action()) {
    case etcdserverpb::AlarmRequest::ACTIVATE:
    case etcdserverpb::AlarmRequest::DEACTIVATE: {
      if (alarm::Type{static_cast<int32_t>(request.alarm())} == alarm::Type::kFenced)
        return call.Fail(
            {StatusCode::kFailedPrecondition, "only `cairn standby` changes that alarm"});
      Result<Conditions> conditions = callers_.ConditionsOf(info, command::Kind::kAlarm, message);
      if (!conditions.ok()) return call.Fail(conditions.status());
      // Members propose alarms too, so one without a caller is not refused when it is applied.
      return methods_.AfterCatchUp(
          info, message, std::move(call),
          [this, conditions = *std::move(conditions), deadline = methods_.Deadline(info)](
              std::string_view bytes, http::UnaryCall& held) {
            if (Status s = callers_.MayAdminister(conditions.caller); !s.ok()) return held.Fail(s);
            Propose(methods_.proposer(), command::Kind::kAlarm, conditions, deadline, bytes, held);
          });
    }
    case etcdserverpb::AlarmRequest::GET:
      break;
    default:
      return call.Fail({StatusCode::kInvalidArgument, "etcdserver: unknown alarm action"});
  }
  const alarm::Type type{static_cast<int32_t>(request.alarm())};
  const Result<CallerPtr> caller = callers_.Of(info);
  if (!caller.ok()) return call.Fail(caller.status());
  replica_.ReadIndex(methods_.Deadline(info),
                     [this, type, caller = *caller, call](const Status& status) mutable {
                       if (!status.ok()) return call.Fail(ToEtcdError(status));
                       if (Status s = callers_.IsSomebody(caller); !s.ok()) return call.Fail(s);
                       std::string answer;
                       AppendHeader(member_.header(), store_.revision(), &answer);
                       AppendAlarms(alarms_.Get(type), &answer);
                       call.Reply(std::move(answer));
                     });
}

void MaintenanceService::Defragment(std::string_view message, http::UnaryCall call) {
  etcdserverpb::DefragmentRequest request;
  if (!Parse(message, &request)) return call.Fail(MalformedRequest());
  defragmentation_.Begin(std::move(call));
}

void MaintenanceService::OnReplicaChanged() {
  if (!replica_.health().ok()) defragmentation_.Fail(EtcdError(Reason::kStopped));
}

void MaintenanceService::MoveLeader(std::string_view message, http::UnaryCall call) {
  etcdserverpb::MoveLeaderRequest request;
  if (!Parse(message, &request)) return call.Fail(MalformedRequest());
  if (!member_.leads()) {
    return call.Fail(EtcdError(Reason::kNotLeader));
  }
  const NodeId to(request.targetid());
  const std::optional<membership::Member> member = cluster_.Find(to);
  if (!member || member->is_learner) {
    return call.Fail(EtcdError(Reason::kBadTransferee));
  }
  replica_.TransferLeadership(to, [this, call](const Status& status) mutable {
    if (!status.ok()) return call.Fail(ToEtcdError(status));
    etcdserverpb::MoveLeaderResponse response;
    // etcd's answer has no revision either.
    response.mutable_header()->set_cluster_id(cluster_.id().value);
    response.mutable_header()->set_member_id(member_.id().value);
    response.mutable_header()->set_raft_term(replica_.term().value);
    call.Reply(response.SerializeAsString());
  });
}

void MaintenanceService::Downgrade(std::string_view message, http::UnaryCall call) {
  etcdserverpb::DowngradeRequest request;
  if (!Parse(message, &request)) return call.Fail(MalformedRequest());
  switch (request.action()) {
    case etcdserverpb::DowngradeRequest::VALIDATE:
    case etcdserverpb::DowngradeRequest::ENABLE:
      return call.Fail(IsVersion(request.version()) ? BadDowngradeTarget()
                                                    : MalformedDowngradeTarget());
    case etcdserverpb::DowngradeRequest::CANCEL: {
      etcdserverpb::DowngradeResponse response;
      FillHeader(member_.header(), response.mutable_header());
      response.mutable_header()->set_revision(store_.revision());
      response.set_version(std::string(kClusterApiVersion.substr(0, 3)));
      return call.Reply(response.SerializeAsString());
    }
    default:
      return call.Fail({StatusCode::kInvalidArgument, "etcdserver: unknown downgrade action"});
  }
}

void MaintenanceService::Hash(std::string_view message, http::UnaryCall call) {
  etcdserverpb::HashRequest request;
  if (!Parse(message, &request)) return call.Fail(MalformedRequest());
  hashes_.Hash(std::move(call));
}

void MaintenanceService::HashKv(std::string_view message, http::UnaryCall call) {
  etcdserverpb::HashKVRequest request;
  if (!Parse(message, &request)) return call.Fail(MalformedRequest());
  hashes_.HashKv(request.revision(), std::move(call));
}

}  // namespace cairn::etcd
