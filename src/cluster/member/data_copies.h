// How many copies new writes get in a cluster with a witness (docs/operating/witness.md).
#pragma once

#include <algorithm>
#include <cstdint>
#include <optional>

#include "src/cluster/member/host.h"

namespace cairn::member {

// The fewest among the stores that have a witness and that this member leads, if there are any.
inline std::optional<uint32_t> FewestCopies(Host& host) {
  const raft::NodeStatus first = host.group().replica().status();
  if (first.conf.witnesses.empty()) return std::nullopt;
  std::optional<uint32_t> fewest;
  for (GroupMember* group : host.OpenGroups()) {
    if (group->replica().leader() != first.id) continue;
    const std::optional<uint32_t> copies = group->replica().stats().data_copies;
    if (copies) fewest = std::min(*copies, fewest.value_or(*copies));
  }
  return fewest;
}

}  // namespace cairn::member
