#include "src/services/etcd/state/appliers/alarm_applier.h"

#include <optional>
#include <variant>

#include "src/base/proto.h"
#include "src/cluster/apply/common_commands.h"
#include "src/cluster/apply/fence.h"
#include "src/cluster/placement/map_records.h"
#include "src/services/etcd/state/answer.h"
#include "src/services/etcd/state/requests.h"
#include "src/services/etcd/state/space_cost.h"

namespace cairn::etcd {
namespace {

// A transaction that cannot be parsed adds no data: the next applier refuses it.
bool AddsData(command::Kind kind, std::string_view body) {
  switch (kind) {
    case command::Kind::kPut:
    case command::Kind::kLeaseGrant:
      return true;
    case command::Kind::kTxn: {
      TxnRequest txn;
      return Parse(body, kNoOperationLimit, &txn) == ParseOutcome::kOk && SpaceCost(txn) > 0;
    }
    default:
      return false;
  }
}

bool TouchesData(command::Kind kind) {
  switch (kind) {
    case command::Kind::kPut:
    case command::Kind::kDeleteRange:
    case command::Kind::kTxn:
    case command::Kind::kCompact:
    case command::Kind::kLeaseGrant:
    case command::Kind::kLeaseRevoke:
    case command::Kind::kLeaseExpire:
      return true;
    default:
      return false;
  }
}

// A root removes the shards that it no longer uses. They cannot get its fence, so a hand-over would
// wait for them for ever.
bool RemovesShard(const mvcc::Store& store, command::Kind kind, std::string_view body) {
  if (kind != command::Kind::kStoreMap) return false;
  const std::optional<placement::MapCommand> change = placement::DecodeMapCommand(body);
  const auto* removal = change ? std::get_if<placement::Remove>(&*change) : nullptr;
  if (removal == nullptr) return false;
  const placement::StoreMap map = placement::MapRecords(store).Read();
  const placement::StoreRecord* record = map.Find(removal->group);
  return record != nullptr && record->is_shard();
}

Status NoSpace() {
  return {StatusCode::kResourceExhausted, Reason::kNoSpace, "database space exceeded"};
}

}  // namespace

Result<std::string> AlarmApplier::Apply(apply::Context& context, command::Kind kind,
                                        std::string_view body) {
  if (kind == command::Kind::kAlarm) return ApplyAlarm(context, body);
  if (alarms_.IsRaised(alarm::Type::kCorrupt) && TouchesData(kind)) return apply::CorruptCluster();
  if (alarms_.IsRaised(alarm::Type::kFenced) && apply::FenceRefuses(alarms_, kind, body) &&
      !RemovesShard(context.store(), kind, body))
    return apply::FencedError(alarms_);
  if (alarms_.IsRaised(alarm::Type::kNoSpace) && AddsData(kind, body)) return NoSpace();
  return next_->Apply(context, kind, body);
}

Result<std::string> AlarmApplier::ApplyAlarm(apply::Context& context, std::string_view body) {
  const auto changed = apply::ApplyAlarm(context, alarms_, body);
  if (!changed.ok()) return changed.status();
  std::string answer;
  AppendHeader(HeaderOf(context), context.revision(), &answer);
  if (const std::optional<alarm::Alarm>& alarm = *changed) AppendAlarms({&*alarm, 1}, &answer);
  return answer;
}

void AppendAlarms(std::span<const alarm::Alarm> alarms, std::string* to) {
  ProtoWriter writer(to);
  for (const alarm::Alarm& alarm : alarms) {
    const size_t begin = writer.Begin(2);
    writer.Varint(1, alarm.member.value);
    writer.Int64(2, static_cast<int32_t>(alarm.type));
    writer.End(begin);
  }
}

}  // namespace cairn::etcd
