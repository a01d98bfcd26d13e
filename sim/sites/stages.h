// Looks at the stages on the disks of a standby's members, whatever those say of them.
#pragma once

#include <optional>
#include <string>

#include "sim/sites/scene.h"

namespace cairn::sim::sites {

// Names a store of the backup that no majority of its members-to-be has staged.
std::optional<std::string> FindUnstagedStore(Scene& scene, const Site& site,
                                             const backup::Manifest& manifest);

}  // namespace cairn::sim::sites
