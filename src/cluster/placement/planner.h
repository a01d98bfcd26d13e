// Planner: chooses the members for a store. Whoever proposes a command uses it. The log holds only
// the result, so a later release may choose differently.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <string>
#include <vector>

#include "src/base/random.h"
#include "src/cluster/membership/cluster.h"
#include "src/cluster/placement/store_map.h"
#include "src/cluster/version/versions.h"

namespace cairn::placement {

// The zone of a member. Empty: it shares none, or that is not known.
using ZoneOf = std::function<std::string(NodeId)>;

class Planner {
 public:
  // `cluster` and `versions` are the first group's. The planner keeps no reference.
  Planner(const StoreMap& map, const membership::Cluster& cluster,
          const version::Versions& versions, const std::function<bool(NodeId)>& reachable,
          Random& random, const ZoneOf& zone_of = {});

  // Chooses `copies` members, or as many as there are. It prefers those in `present`, then those
  // that it can reach, then those in other zones, then those with few copies. Later calls take the
  // result into account.
  Placement Choose(uint32_t copies, const std::vector<NodeId>& present);
  // These members, and the cluster's witness if their number is even.
  Placement Exactly(std::vector<NodeId> members) const;

 private:
  struct Candidate {
    NodeId id;
    bool known = false;  // to hold data: a witness looks like any member until it has spoken
    bool reachable = false;
    size_t copies = 0;
    uint64_t lot = 0;  // breaks ties, so that concurrent choices differ
    std::string zone;
  };
  std::vector<Candidate> candidates_;
  NodeId witness_;
};

// A removed member stops for good. FailedPrecondition if a store might have no majority then, or
// none before a member that is down comes back.
Status CheckStoresSurvive(const StoreMap& map, const membership::Cluster& cluster, NodeId removed,
                          const std::function<bool(NodeId)>& reachable);

}  // namespace cairn::placement
