// The rule by which a file system takes and removes snapshots.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>

#include "src/base/fields.h"

namespace cairn::mount {

// The Schedule::keep of a new file system, and the rule that it stands for.
inline constexpr std::string_view kDefaultSchedule = "default", kDefaultRule = "hourly=24,daily=7";

struct Schedule {
  std::string keep{};          // a frontend::Retention, or kDefaultSchedule; empty: there is none
  uint32_t every_seconds = 0;  // 0: once in the rule's shortest period

  bool is_default() const { return keep == kDefaultSchedule; }
  std::string_view rule() const { return is_default() ? kDefaultRule : std::string_view(keep); }
  friend bool operator==(const Schedule&, const Schedule&) = default;
};
void Fields(auto& io, Is<Schedule> auto& v) { io(v.keep, v.every_seconds); }

}  // namespace cairn::mount
