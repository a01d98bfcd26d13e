// Retention: which backups or snapshots to keep, by a rule such as "last=3,hourly=24,daily=7".
//
// "daily=7" keeps the newest one of each of the last seven days that have any. The present time plays
// no part, so neither a wrong clock nor a long pause removes them all.
#pragma once

#include <array>
#include <cstdint>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "src/base/status.h"

namespace cairn::frontend {

struct Retention {
  enum Period : uint8_t { kLast, kHourly, kDaily, kWeekly, kMonthly, kYearly, kPeriods };

  // InvalidArgument says what to write. A rule that keeps nothing is refused.
  static Result<Retention> Parse(std::string_view text);
  // Counts the hours, days and so on, in UTC. Weeks begin on Monday. Not for kLast.
  static int64_t NumberOf(Period period, int64_t unix_seconds);

  // For each of the times, whether it stays. The one that was made last comes first.
  std::vector<bool> Keeps(std::span<const int64_t> unix_seconds) const;
  std::string Text() const;

  std::array<uint32_t, kPeriods> counts = {};
};

}  // namespace cairn::frontend
