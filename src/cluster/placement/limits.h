// The limits of the map of stores.
#pragma once

#include <cstddef>

namespace cairn::placement {

// Each shard counts as one. Every member rewrites its catalog for each change of the map.
inline constexpr size_t kMaxStores = 4096;
// Their listeners use descriptors that the log needs too (src/config/descriptors.cc).
inline constexpr size_t kMaxStorePorts = 64;

}  // namespace cairn::placement
