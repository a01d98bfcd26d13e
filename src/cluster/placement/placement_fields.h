// The bytes of a Placement, which the map's records and its commands share.
#pragma once

#include <algorithm>
#include <functional>
#include <vector>

#include "src/base/fields.h"
#include "src/cluster/placement/store_map.h"

namespace cairn::placement {

// There must be at least one id, and they must rise.
inline bool IsListOfMembers(const std::vector<NodeId>& ids) {
  return !ids.empty() && ids.front() != kNobody &&
         std::ranges::adjacent_find(ids, std::greater_equal()) == ids.end();
}

void Fields(auto& io, Is<Placement> auto& v) {
  io(codec::Fixed(v.members), codec::Fixed(v.witness));
  io.Check(IsListOfMembers(v.members) && !v.Has(v.witness));
}

}  // namespace cairn::placement
