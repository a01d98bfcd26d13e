// The freeze: two alarms that end all changes of keys and leases in an etcd cluster.
//
// etcd refuses such changes while it has the alarm CORRUPT. An alarm is an entry of its log, so all
// members stop at the same place, and stay there across restarts. A database that has the alarm
// therefore has every such change that etcd has ever acknowledged.
//
// In etcd 3.4 the first alarm NOSPACE replaces the rules of CORRUPT, and allows deletions again. So
// the freeze raises that one beforehand.
#pragma once

#include <algorithm>
#include <array>
#include <span>

#include "src/base/status.h"
#include "src/services/etcd/restore/freezer.h"
#include "src/store/alarm/alarms.h"

namespace cairn::etcd::migration {

using restore::kFreezer;
inline constexpr std::array<alarm::Alarm, 2> kFreeze = {
    {{alarm::Type::kNoSpace, kFreezer}, {alarm::Type::kCorrupt, kFreezer}}};

inline bool IsFrozen(std::span<const alarm::Alarm> alarms) {
  return std::ranges::all_of(
      kFreeze, [&](const alarm::Alarm& part) { return std::ranges::count(alarms, part) > 0; });
}

inline Status CheckNotCorrupt(std::span<const alarm::Alarm> alarms) {
  for (const alarm::Alarm& alarm : alarms) {
    if (alarm.type != alarm::Type::kCorrupt || alarm.member == kFreezer) continue;
    return {StatusCode::kFailedPrecondition,
            "etcd has found that its members differ (see `etcdctl alarm list`); repair it first"};
  }
  return OkStatus();
}

}  // namespace cairn::etcd::migration
