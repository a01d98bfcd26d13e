#include "src/store/alarm/alarms.h"

#include <charconv>
#include <string_view>

#include "src/base/check.h"
#include "src/base/hex.h"
#include "src/base/proto.h"
#include "src/store/command/command.h"

namespace cairn::alarm {
namespace {

constexpr size_t kTypeDigits = 8;
constexpr size_t kMemberDigits = 16;
constexpr std::string_view kVersion = "\x01";

// Always all digits, so that the records sort by number.
std::string TypePrefix(Type type) {
  return std::string(kRecordPrefix) + PaddedHex(static_cast<uint32_t>(type), kTypeDigits) + '/';
}

std::string RecordKey(const Alarm& alarm) {
  return TypePrefix(alarm.type) + PaddedHex(alarm.member.value, kMemberDigits);
}

uint64_t ReadHex(std::string_view digits) {
  uint64_t value = 0;
  const auto [end, error] =
      std::from_chars(digits.data(), digits.data() + digits.size(), value, 16);
  CHECK(error == std::errc() && end == digits.data() + digits.size(), "record of an alarm");
  return value;
}

constexpr uint32_t kActionField = 1, kMemberField = 2, kTypeField = 3;

std::string AlarmCommand(Action action, const Alarm& alarm) {
  std::string command(1, static_cast<char>(command::Kind::kAlarm));
  ProtoWriter writer(&command);
  writer.Varint(kActionField, static_cast<uint64_t>(action));
  writer.Varint(kMemberField, alarm.member.value);
  writer.Int64(kTypeField, static_cast<int32_t>(alarm.type));
  return command;
}

}  // namespace

std::string RaiseCommand(const Alarm& alarm) { return AlarmCommand(Action::kRaise, alarm); }
std::string DisarmCommand(const Alarm& alarm) { return AlarmCommand(Action::kDisarm, alarm); }

std::optional<Command> DecodeCommand(std::string_view body) {
  Command command;
  ProtoReader reader(body);
  while (reader.Next()) {
    if (reader.key() == ProtoKey(kActionField, ProtoType::kVarint)) {
      command.action = Action{reader.int32()};
    } else if (reader.key() == ProtoKey(kMemberField, ProtoType::kVarint)) {
      command.alarm.member = NodeId(reader.varint());
    } else if (reader.key() == ProtoKey(kTypeField, ProtoType::kVarint)) {
      command.alarm.type = Type{reader.int32()};
    }
  }
  return reader.ok() ? std::optional(command) : std::nullopt;
}

std::string Name(Type type) {
  switch (type) {
    case Type::kNone:
      return "NONE";
    case Type::kNoSpace:
      return "NOSPACE";
    case Type::kCorrupt:
      return "CORRUPT";
    case Type::kFenced:
      return "FENCED";
  }
  return std::to_string(static_cast<int32_t>(type));
}

std::string ToString(const Alarm& alarm) {
  std::string text;
  if (alarm.member.value != 0) text += "memberID:" + std::to_string(alarm.member.value) + ' ';
  if (alarm.type != Type::kNone) text += "alarm:" + Name(alarm.type) + ' ';
  return text;
}

Alarm DecodeRecord(std::string_view key, std::string_view value) {
  CHECK(value == kVersion, "record of an alarm");
  CHECK_EQ(key.size(), kRecordPrefix.size() + kTypeDigits + 1 + kMemberDigits);
  key.remove_prefix(kRecordPrefix.size());
  return {Type{static_cast<int32_t>(ReadHex(key.substr(0, kTypeDigits)))},
          NodeId(ReadHex(key.substr(kTypeDigits + 1)))};
}

Alarms::Alarms(const mvcc::Store& store) : store_(store) {
  for (const Alarm& alarm : Get(Type::kNone)) ++raised_[alarm.type];
}

bool Alarms::IsRaised(const Alarm& alarm) const {
  return store_.System(RecordKey(alarm)).has_value();
}

std::vector<Alarm> Alarms::Get(Type type) const {
  std::vector<Alarm> found;
  const std::string prefix = type == Type::kNone ? std::string(kRecordPrefix) : TypePrefix(type);
  store_.VisitSystem(prefix, [&](std::string_view key, std::string_view value) {
    found.push_back(DecodeRecord(key, value));
  });
  return found;
}

void Alarms::Activate(mvcc::WriteTxn& txn, const Alarm& alarm) {
  CHECK(alarm.type != Type::kNone);
  if (IsRaised(alarm)) return;
  txn.SetSystem(RecordKey(alarm), kVersion);
  ++raised_[alarm.type];
}

void Alarms::Deactivate(mvcc::WriteTxn& txn, const Alarm& alarm) {
  if (!IsRaised(alarm)) return;
  txn.EraseSystem(RecordKey(alarm));
  const auto raised = raised_.find(alarm.type);
  CHECK(raised != raised_.end());
  if (--raised->second == 0) raised_.erase(raised);
}

}  // namespace cairn::alarm
