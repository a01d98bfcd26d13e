// ClusterState: what the first group has applied about the cluster, at one moment. That group's loop
// publishes it to all loops (docs/internals/loop.md#published-values).
#pragma once

#include <algorithm>
#include <map>
#include <optional>
#include <vector>

#include "src/cluster/membership/member.h"
#include "src/cluster/version/versions.h"

namespace cairn::member {

struct ClusterState {
  std::optional<membership::Member> Find(NodeId member) const {
    const auto found = std::ranges::find(members, member, &membership::Member::id);
    return found != members.end() ? std::optional(*found) : std::nullopt;
  }
  // Whether this was a member once and has been removed.
  bool Removed(NodeId member) const { return std::ranges::count(removed, member) > 0; }

  ClusterId id;
  // False while the first group is damaged or has stopped. All else may then be old or empty.
  bool serves = false;
  std::vector<membership::Member> members;        // sorted by id
  std::vector<membership::Member> first_members;  // of the first configuration, without names
  std::vector<NodeId> removed;
  std::vector<NodeId> voters;  // of the configuration in force; empty: they are not known
  std::map<NodeId, version::Range> speaks;  // of those that have published their versions
  version::Version agreed = version::kFirst;
  bool alone = false;  // like HostOptions::alone_at_start, but kept up to date
};

}  // namespace cairn::member
