// Shows a sharded store as one store of the report.
#pragma once

#include <map>
#include <vector>

#include "src/cluster/monitor/stores.h"

namespace cairn::monitor {

// `store` describes the root so far. It gets the shards, their sums, and the worst of their states.
void AddShards(std::vector<cairnpb::Store> shards, const std::map<NodeId, Holder>& members,
               cairnpb::Store* store);

// For readers who may not see the keys of a store with users.
void HideKeysOfShards(cairnpb::Report* report);

}  // namespace cairn::monitor
