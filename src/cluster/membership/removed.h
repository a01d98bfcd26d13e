// The members that a cluster once had.
#pragma once

#include <vector>

#include "src/base/types.h"
#include "src/store/mvcc/store.h"

namespace cairn::membership {

// All ids for which Cluster::Removed holds, in rising order.
std::vector<NodeId> RemovedMembers(const mvcc::Store& store);

}  // namespace cairn::membership
