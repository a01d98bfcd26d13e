// Alarms: warnings that apply to the whole cluster. Each alarm is a record in the store, next to
// the keys. Only log entries change these records, so every member has the same alarms at the same
// entry. docs/reference/formats/records.md#commands says what an alarm forbids. Each state machine
// enforces that.
//
// Use on the executor's thread only.
#pragma once

#include <compare>
#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "src/base/types.h"
#include "src/store/mvcc/store.h"

namespace cairn::alarm {

// etcdserverpb.AlarmType. A client may raise other numbers too: they are stored and forbid nothing.
//
// kFenced is Cairn's own (src/cluster/apply/fence.h). Its number is one that no old log has.
enum class Type : int32_t { kNone = 0, kNoSpace = 1, kCorrupt = 2, kFenced = 0x46454e43 };

struct Alarm {
  Type type = Type::kNone;
  NodeId member;  // the member concerned; any number that the client gave
  friend auto operator<=>(const Alarm&, const Alarm&) = default;
};

// "NOSPACE", "CORRUPT", "FENCED", or the number.
std::string Name(Type type);
// The text that etcd shows for an alarm in Status.errors.
std::string ToString(const Alarm& alarm);

// The commands that raise and disarm an alarm (docs/reference/formats/records.md#commands).
std::string RaiseCommand(const Alarm& alarm);
std::string DisarmCommand(const Alarm& alarm);

// A client may send other numbers too. They change nothing.
enum class Action : int32_t { kNone = 0, kRaise = 1, kDisarm = 2 };
struct Command {
  Action action = Action::kNone;
  Alarm alarm;
};
std::optional<Command> DecodeCommand(std::string_view body);

// The key of each alarm's record begins with this.
inline constexpr std::string_view kRecordPrefix = "alarm/";
// The files are checksummed and only Activate writes records, so an unreadable record is our own
// bug: a CHECK fails.
Alarm DecodeRecord(std::string_view key, std::string_view value);

class Alarms {
 public:
  // `store` must outlive the alarms. No transaction may be open.
  explicit Alarms(const mvcc::Store& store);

  // Whether any member has this alarm. Cheap, because every write asks.
  bool IsRaised(Type type) const { return raised_.contains(type); }
  bool IsRaised(const Alarm& alarm) const;
  // Sorted by type, then member. kNone: all types.
  std::vector<Alarm> Get(Type type) const;

  // Call these in an entry's transaction. They change nothing if the alarm is already raised, or
  // already gone.
  void Activate(mvcc::WriteTxn& txn, const Alarm& alarm);
  void Deactivate(mvcc::WriteTxn& txn, const Alarm& alarm);

 private:
  const mvcc::Store& store_;
  // The number of members with an alarm of each type. Derived from the store's records, so that a
  // write need not search them.
  std::map<Type, int> raised_;
};

}  // namespace cairn::alarm
