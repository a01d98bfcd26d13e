// The groups of all loops, for tests and simulators. Use these only outside the member's turns, or
// with one loop. To act on a group, post to its executor.
#pragma once

#include <algorithm>
#include <vector>

#include "src/cluster/member/host.h"

namespace cairn::member {

// Null: it is not open.
inline GroupMember* FindOnAnyLoop(HostView& host, GroupId id) {
  StoreCopy* const copy = host.On(host.LaneOf(id)).Find(id);
  return copy != nullptr ? &GroupMember::Of(*copy) : nullptr;
}

// In order of id.
inline std::vector<GroupMember*> GroupsOfAllLoops(HostView& host) {
  std::vector<GroupMember*> groups;
  for (HostView* const view : host.views()) {
    for (StoreCopy* const copy : view->OpenGroups()) groups.push_back(&GroupMember::Of(*copy));
  }
  std::ranges::sort(groups, {}, &GroupMember::id);
  return groups;
}

}  // namespace cairn::member
