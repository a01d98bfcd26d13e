#include "src/cluster/apply/applier.h"

#include <utility>

#include "src/base/check.h"
#include "src/base/mutation.h"
#include "src/base/wire.h"
#include "src/cluster/apply/entry_auditor.h"
#include "src/cluster/apply/fence.h"
#include "src/cluster/apply/skip.h"
#include "src/raft/conf_change/conf_change.h"
#include "src/replication/replica/conf_record.h"
#include "src/store/auth/directory.h"

namespace cairn::apply {
namespace {

bool IsUpkeep(command::Kind kind) {
  return kind == command::Kind::kAlarm || kind == command::Kind::kCompact ||
         kind == command::Kind::kLeaseCheckpoint;
}

}  // namespace

Applier::Applier(mvcc::Store& store, membership::Cluster& cluster, KindApplier& kind, NodeId self,
                 size_t slice_keys, GroupId group)
    : store_(store),
      cluster_(cluster),
      kind_(kind),
      self_(self),
      slice_keys_(slice_keys),
      first_group_(group == kFirstGroup),
      skip_due_(store.System(mvcc::kSkipDueRecord).has_value()) {}

replica::StateMachine::Reply Applier::Apply(raft::EntryId id, std::string_view command,
                                            bool reply_wanted) {
  CHECK(!busy_, "one entry at a time");
  if (!failed_.ok()) [[unlikely]]
    return failed_;
  context_.emplace(store_, id, cluster_.id(), self_, reply_wanted, slice_keys_, answer_bytes_,
                   stats_);
  if (command.empty()) [[unlikely]] {
    return End(Status(StatusCode::kInternal, Reason::kOther, "empty command"));
  }
  const command::Kind kind{static_cast<uint8_t>(command[0])};
  if (kind == kSkipCommand) [[unlikely]]
    return End(SkipTokens(command.substr(1)));
  // Each member proposes the skip first. So this happens only if a change of leader has delayed it.
  // But the log of a promoted site begins with its map, which takes no revision.
  if (skip_due_ && kind != command::Kind::kStoreMap) [[unlikely]] {
    return End(Status(StatusCode::kUnavailable, Reason::kLeaderChanged,
                      "the restored store has not skipped its lost revisions yet; try again"));
  }
  if (kind == command::Kind::kClusterUsers && directory_ != nullptr) [[unlikely]] {
    const bool taken = directory_->TakeCopy(context_->txn(), command.substr(1));
    return End(EmptyReply(taken ? OkStatus() : command::Malformed()));
  }
  if (alarms_ != nullptr && alarms_->IsRaised(alarm::Type::kFenced) && !IsUpkeep(kind) &&
      !kind_.PassesFence(kind, command.substr(1))) [[unlikely]] {
    return End(FencedError(*alarms_));
  }
  return End(kind_.Apply(*context_, kind, command.substr(1)));
}

Result<std::string> Applier::ApplyConf(raft::EntryId id, const raft::ConfState& conf,
                                       std::string_view command, bool reply_wanted) {
  CHECK(!busy_, "one entry at a time");
  if (!failed_.ok()) [[unlikely]]
    return failed_;
  context_.emplace(store_, id, cluster_.id(), self_, reply_wanted, slice_keys_, answer_bytes_,
                   stats_);
  context_->conf = &conf;
  if (first_group_) RemoveDeparted(conf);
  std::string record;
  WireWriter writer(&record);
  raft::conf_change::PutConfState(writer, conf);
  if (!MUTATION("conf-not-durable")) context_->txn().SetSystem(replica::kConfRecord, record);
  Reply reply =
      End(command.empty() ? Result<std::string>(std::string())
                          : kind_.Apply(*context_, command::Kind{static_cast<uint8_t>(command[0])},
                                        command.substr(1)));
  CHECK(reply.has_value(), "what changes the members is done in one go");
  return *std::move(reply);
}

// No alarm stops it. A machine that keeps no keys of etcd has tokens of its own, or none.
Result<std::string> Applier::SkipTokens(std::string_view body) {
  Result<std::string> reply = std::string();
  if (alarms_ != nullptr) {
    reply = kind_.Apply(*context_, kSkipCommand, body);
  } else if (const auto to = ApplySkip(*context_, body, store_.revision(), mvcc::kSkipsRecord);
             to.ok()) {
    context_->txn().SkipTo(*to);
  } else {
    reply = to.status();
  }
  skip_due_ = store_.System(mvcc::kSkipDueRecord).has_value();
  return reply;
}

// A removed voter stays a member until the joint configuration ends. The entry that ends it has no
// command, so the removal happens here.
void Applier::RemoveDeparted(const raft::ConfState& now) {
  const std::optional<std::string> record = store_.System(replica::kConfRecord);
  if (!record) return;
  const Result<raft::ConfState> before = replica::ReadConfRecord(record, {});
  CHECK(before.ok(), before.status().ToString());
  for (const NodeId id : before->voters_outgoing) {
    if (!raft::conf_change::Holds(now, id)) cluster_.Remove(context_->txn(), id);
  }
}

replica::StateMachine::Reply Applier::Continue() {
  CHECK(busy_, "an entry is being applied");
  Reply reply = context_->rest->Go(*context_);
  if (!reply.has_value()) return std::nullopt;
  context_->rest.reset();
  return End(*std::move(reply));
}

replica::StateMachine::Reply Applier::End(Result<std::string> reply) {
  busy_ = context_->rest != nullptr;
  if (busy_) return std::nullopt;
  if (!context_->store_failure.ok() || !context_->halt.ok()) [[unlikely]] {
    failed_ = Status::OutcomeUnknown(Status(
        StatusCode::kUnavailable, Reason::kOther,
        "server stopped: " +
            (context_->halt.ok() ? "the store cannot be read: " + context_->store_failure.ToString()
                                 : context_->halt.message())));
    if (failure_observer_) {
      failure_observer_(context_->halt.ok() ? context_->store_failure : failed_);
    }
    return failed_;
  }
  ++stats_.commands;
  if (!reply.ok()) ++stats_.refused;
  if (context_->begun()) {
    context_->txn().Commit();
  } else {
    store_.Skip(context_->entry());
  }
  kind_.Committed();
  if (!in_batch_) AfterEntry();
  return reply;
}

void Applier::AfterEntry() {
  if (entry_auditor != nullptr) [[unlikely]]
    entry_auditor->AfterEntry(store_);
  if (!between_entries_.empty()) [[unlikely]] {
    for (env::Task& work : std::exchange(between_entries_, {})) work();
  }
  if (stats_.SpaceCost() > tell_beyond_) [[unlikely]] {
    tell_beyond_ = UINT64_MAX;
    std::exchange(growth_observer_, {})();
  }
}

void Applier::BetweenEntries(env::Task work) {
  if (!failed_.ok()) return;  // the entry that failed stays half applied
  if (!busy_ && !in_batch_) return work();
  between_entries_.push_back(std::move(work));
}

void Applier::Skip(raft::EntryId id) {
  if (failed_.ok()) store_.Skip(id);
}

void Applier::Expect(std::string_view command) {
  if (command.empty()) return;
  const command::Kind kind{static_cast<uint8_t>(command[0])};
  kind_.Expect(kind, command.substr(1));
}

bool Applier::MayBatch(std::string_view command) const {
  return !command.empty() &&
         kind_.MayBatch(command::Kind{static_cast<uint8_t>(command[0])}, command.substr(1));
}

void Applier::BeginBatch() {
  if (!failed_.ok()) return;
  store_.BeginBatch();
  in_batch_ = true;
}

void Applier::EndBatch(raft::EntryId id) {
  if (!failed_.ok()) return;
  store_.EndBatch(id);
  in_batch_ = false;
  AfterEntry();
}

}  // namespace cairn::apply
