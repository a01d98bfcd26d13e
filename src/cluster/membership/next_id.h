// The ids of members that Cairn's own commands add.
//
// The cluster records a member's name only when that has started. So such an id follows from the
// name, and a repeated command recognises the member that it has added. Two members that add the
// same applicant at once also propose the same id.
#pragma once

#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "src/cluster/membership/cluster.h"

namespace cairn::membership {

// An id that no member of `cluster` has or had. Removing a member does not change it.
NodeId NextId(const Cluster& cluster, std::string_view name,
              const std::vector<std::string>& peer_urls);
// Whether `member` has its id from NextId with this name.
bool WasAddedAs(ClusterId cluster, const Member& member, std::string_view name);

// Whether a process has taken part under this member's id. One without data must then take another.
bool HasRun(const Member& member, std::span<const Member> first_members);

}  // namespace cairn::membership
