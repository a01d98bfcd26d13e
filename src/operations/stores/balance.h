// The rules by which copies and leaders are spread over the members.
//
// A copy has one weight, made of its size and its load. With separate measures, a step for one could
// undo a step for the other.
#pragma once

#include <optional>
#include <string>

#include "proto/cairn/monitor.pb.h"
#include "src/base/types.h"

namespace cairn::stores {

// Members have their names of the report.
struct BalanceStep {
  GroupId group;
  std::string from, to;
  bool leader = false;  // only the leadership moves
  friend bool operator==(const BalanceStep&, const BalanceStep&) = default;
};

// The best step for the heaviest member that has one. It moves a balanced store, or a part of one.
// A step that spreads copies over more zones comes first, and no step does the reverse.
// There is none while a member or a store is not well, or something is being copied.
std::optional<BalanceStep> NextBalanceStep(const cairnpb::Report& report);

}  // namespace cairn::stores
