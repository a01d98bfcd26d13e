// Catalog: a member's durable copy of the map of stores, and which of its copies must ask to
// rejoin. A member opens and deletes copies only by what its catalog says. The first group's state
// would not do for that: it goes back to its durable point at each start, and is empty while it is
// damaged.
#pragma once

#include <set>
#include <string>

#include "src/cluster/placement/store_map.h"
#include "src/env/file.h"

namespace cairn::member {

struct Catalog {
  placement::StoreMap map;
  // These copies neither vote nor acknowledge until their leaders have readmitted them.
  std::set<GroupId> rejoining;
  // The member is new or has lost data. It may have had copies of groups that `map` does not know.
  bool doubtful = false;

  // The member has lost its promises, in all groups.
  void Doubt(NodeId self);
  // Takes a newer map. If the catalog is doubtful, the map must have been the cluster's newest at
  // some time after the loss.
  void Advance(placement::StoreMap newer, NodeId self);
};

// `groups` is the GroupsFolder. NotFound: there is no catalog. DataLoss: both of its copies are
// damaged. `whole` is set to whether both are intact.
Result<Catalog> ReadCatalog(env::FileSystem& files, const std::string& groups,
                            bool* whole = nullptr);
// Durable when it returns. After a crash the catalog is the old or the new one.
Status WriteCatalog(env::FileSystem& files, const std::string& groups, const Catalog& catalog);

}  // namespace cairn::member
