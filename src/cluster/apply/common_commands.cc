#include "src/cluster/apply/common_commands.h"

#include "src/store/command/compaction.h"
#include "src/store/lease/entries.h"

namespace cairn::apply {

Result<std::string> CommonApplier::Apply(Context& context, command::Kind kind,
                                         std::string_view body) {
  switch (kind) {
    case command::Kind::kAlarm:
      return EmptyReply(ApplyAlarm(context, alarms_, body).status());
    case command::Kind::kCompact:
      if (alarms_.IsRaised(alarm::Type::kCorrupt)) return CorruptCluster();
      return EmptyReply(ApplyCompaction(context, body));
    case command::Kind::kLeaseCheckpoint:
      return EmptyReply(ApplyLeaseCheckpoint(context, lessor_, body));
    default:
      return command::Unknown();
  }
}

Result<std::optional<alarm::Alarm>> ApplyAlarm(Context& context, alarm::Alarms& alarms,
                                               std::string_view body) {
  const std::optional<alarm::Command> decoded = alarm::DecodeCommand(body);
  if (!decoded) return command::Malformed();
  const auto& [action, alarm] = *decoded;
  if (action == alarm::Action::kRaise && alarm.type != alarm::Type::kNone) {
    alarms.Activate(context.txn(), alarm);
  } else if (action == alarm::Action::kDisarm && alarms.IsRaised(alarm)) {
    alarms.Deactivate(context.txn(), alarm);
  } else {
    return std::optional<alarm::Alarm>();
  }
  return std::optional(alarm);
}

Status ApplyCompaction(Context& context, std::string_view body) {
  const std::optional<command::Compaction> compaction = command::DecodeCompaction(body);
  if (!compaction) return command::Malformed();
  if (Status s = context.txn().Compact(compaction->revision); !s.ok()) return s;
  if (compaction->physical) context.txn().RemoveHidden();
  return OkStatus();
}

Status ApplyLeaseCheckpoint(Context& context, lease::Lessor& lessor, std::string_view body) {
  const std::optional<lease::Checkpoint> checkpoint = lease::DecodeCheckpoint(body);
  if (!checkpoint) return command::Malformed();
  if (checkpoint->term != context.entry().term) return OfAnotherTerm();
  for (const lease::Checkpoint::Item& item : checkpoint->items) {
    if (lessor.IsAbsent(item.id, checkpoint->decided_at)) continue;
    lessor.Checkpoint(context.txn(), item.id, item.remaining);
  }
  return OkStatus();
}

Status CorruptCluster() { return {StatusCode::kDataLoss, Reason::kCorrupt, "corrupt cluster"}; }

Status OfAnotherTerm() {
  return {StatusCode::kFailedPrecondition, Reason::kOther,
          "the decision about leases is from another term, and is ignored"};
}

}  // namespace cairn::apply
