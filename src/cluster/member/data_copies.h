// How many copies new writes get in a cluster with a witness (docs/operating/witness.md).
#pragma once

#include <algorithm>
#include <cstdint>
#include <optional>

#include "src/cluster/member/host_view.h"

namespace cairn::member {

// The fewest among this loop's stores that have a witness and that this member leads, if there are any.
inline std::optional<uint32_t> FewestCopies(HostView& host) {
  std::optional<uint32_t> fewest;
  if (std::ranges::none_of(host.cluster().members, &membership::Member::is_witness)) return fewest;
  for (StoreCopy* group : host.OpenGroups()) {
    if (group->replica().leader() != host.self()) continue;
    const std::optional<uint32_t> copies = group->replica().stats().data_copies;
    if (copies) fewest = std::min(*copies, fewest.value_or(*copies));
  }
  return fewest;
}

}  // namespace cairn::member
