#include "src/services/etcd/state/appliers/guard_applier.h"

#include <optional>

#include "proto/etcd/rpc.pb.h"
#include "src/base/mutation.h"

namespace cairn::etcd {
namespace {

using auth::Caller;
using auth::Directory;
using lease::Lessor;

// Those that only clients propose.
bool IsOfClients(command::Kind kind) {
  switch (kind) {
    case command::Kind::kPut:
    case command::Kind::kDeleteRange:
    case command::Kind::kTxn:
    case command::Kind::kLeaseGrant:
    case command::Kind::kLeaseRevoke:
    case command::Kind::kAuthEnable:
    case command::Kind::kAuthDisable:
    case command::Kind::kSetClosed:
    case command::Kind::kUserAdd:
    case command::Kind::kUserDelete:
    case command::Kind::kUserChangePassword:
    case command::Kind::kUserGrantRole:
    case command::Kind::kUserRevokeRole:
    case command::Kind::kRoleAdd:
    case command::Kind::kRoleDelete:
    case command::Kind::kRoleGrantPermission:
    case command::Kind::kRoleRevokePermission:
      return true;
    default:
      return false;
  }
}

Status MayDo(const Directory& directory, const Lessor& lessor, const Caller& caller,
             const RequestOp& operation) {
  if (const auto* range = std::get_if<RangeRequest>(&operation)) {
    return directory.MayRead(caller, {range->key, range->range_end});
  }
  if (const auto* put = std::get_if<PutRequest>(&operation)) {
    return MayPut(directory, lessor, caller, *put);
  }
  if (const auto* deletion = std::get_if<DeleteRangeRequest>(&operation)) {
    return MayDelete(directory, caller, *deletion);
  }
  if (const auto* inner = std::get_if<std::unique_ptr<TxnRequest>>(&operation)) {
    return MayTxn(directory, lessor, caller, **inner);
  }
  return OkStatus();
}

}  // namespace

Status MayWriteKeysOf(int64_t id, const Directory& directory, const Lessor& lessor,
                      const Caller& caller) {
  return directory.MayWriteAll(caller,
                               [&](std::string_view from) { return lessor.FirstKey(id, from); });
}

Status MayReadKeysOf(int64_t id, const Directory& directory, const Lessor& lessor,
                     const Caller& caller) {
  return directory.MayReadAll(caller,
                              [&](std::string_view from) { return lessor.FirstKey(id, from); });
}

Status MayPut(const Directory& directory, const Lessor& lessor, const Caller& caller,
              const PutRequest& request) {
  const mvcc::KeyRange key{request.key, {}};
  Status status = directory.MayWrite(caller, key);
  // Somebody who puts a key under a lease could otherwise not revoke it.
  if (status.ok() && request.lease != 0) {
    status = MayWriteKeysOf(request.lease, directory, lessor, caller);
  }
  if (status.ok() && request.prev_kv) status = directory.MayRead(caller, key);
  return status;
}

Status MayDelete(const Directory& directory, const Caller& caller,
                 const DeleteRangeRequest& request) {
  const mvcc::KeyRange range{request.key, request.range_end};
  Status status = directory.MayWrite(caller, range);
  if (status.ok() && request.prev_kv) status = directory.MayRead(caller, range);
  return status;
}

Status MayTxn(const Directory& directory, const Lessor& lessor, const Caller& caller,
              const TxnRequest& request) {
  for (const Compare& compare : request.compare) {
    if (Status s = directory.MayRead(caller, {compare.key, compare.range_end}); !s.ok()) return s;
  }
  for (const auto* branch : {&request.success, &request.failure}) {
    if (MUTATION("one-branch-judged") && branch == &request.failure) break;
    for (const RequestOp& operation : *branch) {
      if (Status s = MayDo(directory, lessor, caller, operation); !s.ok()) return s;
    }
  }
  return OkStatus();
}

Status GuardApplier::CheckUnguarded(command::Kind kind) const {
  return IsOfClients(kind) ? directory_.CheckCaller({}) : OkStatus();
}

// A body that cannot be parsed needs nothing: the next applier refuses it.
Status GuardApplier::CheckCaller(const GuardedCommand& command) const {
  switch (command.kind) {
    case command::Kind::kPut: {
      PutRequest request;
      if (!Parse(command.body, &request)) return OkStatus();
      return MayPut(directory_, lessor_, caller_, request);
    }
    case command::Kind::kDeleteRange: {
      DeleteRangeRequest request;
      if (!Parse(command.body, &request)) return OkStatus();
      return MayDelete(directory_, caller_, request);
    }
    case command::Kind::kTxn: {
      TxnRequest request;
      if (Parse(command.body, kNoOperationLimit, &request) != ParseOutcome::kOk) return OkStatus();
      return MayTxn(directory_, lessor_, caller_, request);
    }
    case command::Kind::kLeaseGrant:
      return directory_.CheckCaller(caller_);
    case command::Kind::kLeaseRevoke: {
      etcdserverpb::LeaseRevokeRequest request;
      if (!request.ParseFromArray(command.body.data(), static_cast<int>(command.body.size()))) {
        return OkStatus();
      }
      return MayWriteKeysOf(request.id(), directory_, lessor_, caller_);
    }
    default:
      return directory_.MayAdminister(caller_);
  }
}

Status GuardApplier::CheckFence(apply::Context& context, const Guard& guard) {
  bool held = false;
  const Result<mvcc::RangeSummary> found = context.store().Range(
      {.keys = {guard.fence_key, {}}, .keys_only = true}, [&](const mvcc::KeyValue& kv) {
        held = kv.create_revision <= guard.fence_revision || MUTATION("fence-of-any-revision");
      });
  if (!found.ok()) {
    context.store_failure = found.status();
    return found.status();
  }
  if (held) return OkStatus();
  return {StatusCode::kFailedPrecondition, Reason::kFenced,
          "the lock that this request depends on is no longer held"};
}

Status GuardApplier::Judge(const GuardedCommand& command) {
  if (!directory_.enabled()) return OkStatus();
  const Guard& guard = command.guard;
  caller_.name = guard.user;
  caller_.since = guard.user_since;
  if (Status s = CheckCaller(command); !s.ok() && !MUTATION("permission-judged-when-proposed")) {
    return s;
  }
  return guard.fence_key.empty() ? OkStatus() : directory_.MayRead(caller_, {guard.fence_key, {}});
}

Result<std::string> GuardApplier::ApplyGuarded(apply::Context& context, std::string_view body) {
  const std::optional<GuardedCommand> command = DecodeGuarded(body);
  if (!command.has_value()) {
    return Status(StatusCode::kInvalidArgument, Reason::kOther, "the request cannot be parsed");
  }
  const Guard& guard = command->guard;
  if (Status s = Judge(*command); !s.ok()) return s;
  if (!guard.fence_key.empty()) {
    if (Status s = CheckFence(context, guard); !s.ok()) return s;
  }
  return next_->Apply(context, command->kind, command->body);
}

}  // namespace cairn::etcd
