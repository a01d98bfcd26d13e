#include "src/etcd/state/alarm_applier.h"

#include <vector>

#include "proto/etcd/rpc.pb.h"
#include "src/base/proto.h"
#include "src/etcd/state/answer.h"
#include "src/etcd/state/requests.h"
#include "src/etcd/state/space_cost.h"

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

Status NoSpace() {
  return {StatusCode::kResourceExhausted, Reason::kNoSpace, "database space exceeded"};
}

Status CorruptCluster() { return {StatusCode::kDataLoss, Reason::kCorrupt, "corrupt cluster"}; }

}  // namespace

Result<std::string> AlarmApplier::Apply(apply::Context& context, command::Kind kind,
                                        std::string_view body) {
  if (kind == command::Kind::kAlarm) return ApplyAlarm(context, body);
  if (alarms_.IsRaised(alarm::Type::kCorrupt) && TouchesData(kind)) return CorruptCluster();
  if (alarms_.IsRaised(alarm::Type::kNoSpace) && AddsData(kind, body)) return NoSpace();
  return next_->Apply(context, kind, body);
}

Result<std::string> AlarmApplier::ApplyAlarm(apply::Context& context, std::string_view body) {
  etcdserverpb::AlarmRequest request;
  if (!request.ParseFromArray(body.data(), static_cast<int>(body.size()))) {
    return Status(StatusCode::kInvalidArgument, Reason::kOther, "the request cannot be parsed");
  }
  const alarm::Alarm alarm{alarm::Type{static_cast<int32_t>(request.alarm())},
                           NodeId(request.memberid())};
  // The alarms in the answer: the one that is now raised, even if it was raised before, or the one
  // that was disarmed.
  std::vector<alarm::Alarm> answered;
  if (request.action() == etcdserverpb::AlarmRequest::ACTIVATE &&
      alarm.type != alarm::Type::kNone) {
    alarms_.Activate(context.txn(), alarm);
    answered.push_back(alarm);
  } else if (request.action() == etcdserverpb::AlarmRequest::DEACTIVATE &&
             alarms_.IsRaised(alarm)) {
    alarms_.Deactivate(context.txn(), alarm);
    answered.push_back(alarm);
  }
  std::string answer;
  AppendHeader(HeaderOf(context), context.revision(), &answer);
  AppendAlarms(answered, &answer);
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
