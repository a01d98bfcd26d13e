// Cuts a piece of history into the imports of one new shard.
#pragma once

#include <cstddef>
#include <cstdint>
#include <deque>
#include <string>
#include <string_view>

#include "src/services/sharding/state/shards.h"

namespace cairn::sharding::reshard {

// As in Import.
struct Chunk {
  int64_t after = 0, through = 0;
  uint64_t kept = 0;
  std::string versions = {};
};

// Takes the versions within `bounds` that are above `after`. The last chunk ends with `through`.
//
// A revision of more than `most_bytes` gets chunks of its own. They depend on nothing but that
// revision, so those of a deposed leader and of its successor can be mixed.
std::deque<Chunk> Cut(std::string_view versions, const Bounds& bounds, int64_t after,
                      int64_t through, size_t most_bytes);

}  // namespace cairn::sharding::reshard
