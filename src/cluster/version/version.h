// The version of all formats in which members write for each other: docs/operating/versions.md.
#pragma once

#include <cstdint>
#include <string>

#include "src/base/types.h"

// Builds with this set to 8 are for upgrade tests: docs/operating/versions.md, "How it is tested".
#ifndef CAIRN_FORMAT_VERSION
#define CAIRN_FORMAT_VERSION 7
#endif

namespace cairn::version {

struct Version : StrongInt<Version, uint32_t> {
  using StrongInt::StrongInt;
};

// The version of an empty log.
inline constexpr Version kFirst{1};
// Users, roles, and commands with a guard (src/services/etcd/state/guard.h).
inline constexpr Version kGuardedCommands{2};
// More groups than the first, stores of other kinds, and witnesses.
inline constexpr Version kManyGroups{3};
// The store `files`, which has the metadata of objects.
inline constexpr Version kObjects{4};
// What release 0.4.0 adds to the commands and records of the services.
inline constexpr Version kFifth{5};
// What release 0.5.0 adds.
inline constexpr Version kSixth{6};
// What release 0.6.0 adds. Each feature names it with a constant of its own, beside its format.
inline constexpr Version kSeventh{7};
// Stands in for the next version in upgrade tests. Never released.
inline constexpr Version kRehearsal{8};

// No member serves below this version, and none talks to a program that does not speak it. So only
// the replay of a log may ask for this version or an earlier one.
inline constexpr Version kOldestServed = kSixth;

// The versions that a program supports.
struct Range {
  Version lowest = kFirst;
  Version highest = kSeventh;
  bool Contains(Version v) const { return lowest <= v && v <= highest; }
  // Tests make old data with a program that speaks less.
  Version oldest_served() const { return highest < kOldestServed ? highest : kOldestServed; }
  friend bool operator==(const Range&, const Range&) = default;
};

// "1" or "1 to 2".
inline std::string ToString(Range range) {
  const std::string lowest = std::to_string(range.lowest.value);
  if (range.lowest == range.highest) return lowest;
  return lowest + " to " + std::to_string(range.highest.value);
}

}  // namespace cairn::version
