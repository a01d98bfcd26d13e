#include "src/services/sharding/gateway/shard_writes.h"

#include <functional>
#include <optional>
#include <string>
#include <utility>

#include "src/cluster/member/key_store_copy.h"
#include "src/services/etcd/state/appliers/guard_applier.h"
#include "src/services/sharding/order/gate_command.h"
#include "src/services/sharding/state/shard_machine.h"

namespace cairn::sharding {
namespace {

// The gateway reads the rest of the answer, so that a slow client holds nothing here.
LateAnswer LateAnswerOf(etcd::LateTxn late, int64_t revision) {
  if (late.past) return {.past = *std::move(late.past), .repeated = true};
  return {.past = {.before = late.changes > 0 ? revision - 1 : revision,
                   .after = revision,
                   .path = std::move(late.path)}};
}

}  // namespace

ShardWrites::ShardWrites(ShardParts& parts, Calls& calls, NodeId self,
                         frontend::Proposer::OtherWay to_root)
    : parts_(parts),
      quota_(
          {.executor = parts.executor,
           .replica = parts.group.replica(),
           .store = parts.store,
           .alarms = parts.group.alarms(),
           .self = self,
           .store_name = parts.group.name(),
           .alarm_timeout = parts.limits.request_timeout,
           .tell_of_growth = std::bind_front(&apply::Applier::TellOfGrowth, &parts.group.applier()),
           .other_way = std::move(to_root)}),
      delete_limit_(parts.store, parts.failures, parts.limits, parts.slices) {
  parts.store.observers().removal.Add(this, [this] { quota_.OnRemoval(); });
  calls.Handle(parts.group.id(), kWriteCall, std::bind_front(&ShardWrites::Take, this));
}

void ShardWrites::Take(const Request& request, Reply reply) {
  WireReader reader(request.body);
  const WriteHead head = ReadWriteHead(reader);
  if (reader.rest().empty()) return reply.Fail(command::Malformed());
  if (head.space > 0 && !quota_.DiskAdmits()) [[unlikely]]
    return reply.Fail(etcd::EtcdError(Reason::kNoSpace));
  if (!quota_.Admit(head.space)) [[unlikely]] {
    return quota_.Refuse([refused = std::move(reply)]() mutable {
      refused.Fail(etcd::EtcdError(Reason::kNoSpace));
    });
  }
  if (head.ranges && Count(reader.rest(), request.deadline, reply)) return;
  Submit(reader.rest(), request.deadline, std::move(reply));
}

// A user who may not delete the keys must not learn how many there are. The entry refuses that user.
bool ShardWrites::Count(std::string_view command, env::Time deadline, Reply& reply) {
  const std::optional<etcd::GuardedCommand> inner = InnerCommand(command);
  if (!inner) return false;
  const std::string body =
      inner->kind == command::Kind::kDeleteRange ? AsTxn(inner->body) : std::string(inner->body);
  etcd::TxnRequest txn;
  if (etcd::Parse(body, etcd::kNoOperationLimit, &txn) != etcd::ParseOutcome::kOk) return false;
  const etcd::DeleteLimit::Work work = delete_limit_.ToCount(txn);
  const auth::Caller caller{std::string(inner->guard.user), inner->guard.user_since};
  if (work.empty() || !etcd::MayTxn(parts_.directory, parts_.group.lessor(), caller, txn).ok())
    return false;
  auto held = etcd::HeldRequest::Hold(parts_.budgets.answers, body, command.size());
  if (held == nullptr) {
    reply.Fail(etcd::TooMuchHeld());
    return true;
  }
  const uint64_t number = ++last_count_;
  counts_[number] = delete_limit_.Count(
      work, command::Kind::kTxn, std::move(held),
      [this, number, deadline, whole = std::string(command),
       waiting = std::move(reply)](const Result<std::string_view>& counted) mutable {
        parts_.executor.Post([this, number] { counts_.erase(number); });
        if (!counted.ok()) return waiting.Fail(counted.status());
        Submit(whole, deadline, std::move(waiting));
      });
  return true;
}

void ShardWrites::Submit(std::string_view command, env::Time deadline, Reply reply) {
  // A plain put is never answered late, and this callback needs no allocation.
  if (command.starts_with(static_cast<char>(command::Kind::kPut))) {
    return parts_.copy.gate().Submit(
        command, deadline, [waiting = std::move(reply)](const Result<std::string>& answer) mutable {
          Answer(waiting, answer);
        });
  }
  parts_.copy.gate().Submit(
      command, deadline,
      [this, waiting = std::move(reply)](const Result<std::string>& answer) mutable {
        if (!answer.ok() || !answer->empty()) [[likely]]
          return Answer(waiting, answer);
        const std::unique_ptr<etcd::LateTxn> late = parts_.copy.machine().TakeLateTxn();
        CHECK(late != nullptr, "an empty reply means that the answer is still to be made");
        waiting.Send(Encode(LateAnswerOf(std::move(*late), parts_.store.revision())));
      });
}

}  // namespace cairn::sharding
