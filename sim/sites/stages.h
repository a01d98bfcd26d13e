// Looks at what the members of a standby really have, whatever its record says.
#pragma once

#include <optional>
#include <string>

#include "sim/sites/scene.h"

namespace cairn::sim::sites {

// Names a store of the backup that no majority of its members-to-be has staged.
std::optional<std::string> FindUnstagedStore(Scene& scene, const Site& site,
                                             const backup::Manifest& manifest);

// Whether the ledger has extents without any copy. Some members may be behind, so all must say so.
bool LacksBytes(const Site& site);

}  // namespace cairn::sim::sites
