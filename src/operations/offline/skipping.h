// What restores, recoveries and promotions share to make stores skip (src/cluster/apply/skip.h).
#pragma once

#include <string_view>

#include "src/cluster/placement/store_map.h"

namespace cairn::offline {

inline constexpr const char* kNoteOnSkip =
    "New revisions and zxids begin at the clock's microseconds since 1970, so that fencing tokens "
    "keep rising.\n";

// Whether clients take fencing tokens from a group of this kind. A shard gets its own from its root.
inline bool HasTokens(std::string_view kind) {
  return kind == placement::kEtcdKind || kind == placement::kShardedKind || kind == "zookeeper";
}

}  // namespace cairn::offline
