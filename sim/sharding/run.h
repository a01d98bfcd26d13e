// A run with one sharded store. Its shards are split, merged and moved while clients work, first under
// faults and then without them.
#pragma once

#include <string>
#include <vector>

#include "sim/run.h"

namespace cairn::sim::shard {

struct Settings {
  std::vector<std::string> split_at;  // at first
  bool users = false;
  std::vector<uint64_t> weights;  // as in Crowd
  size_t piece_bytes = 0;         // these two as in ReshardOptions
  uint64_t bulk_bytes = 0;
  double aim = 0;  // the chance of a fault at a frequent step of the protocol
  // When the store becomes sharded. Until then it is a plain one.
  enum class Sharded : uint8_t { kAtOnce, kUnderFaults, kAfterFaults };
  Sharded sharded = Sharded::kAtOnce;
};

// A key at which a shard may begin.
std::string AnyBorder(Random& random);

RunResult RunSharded(const RunOptions& options, const Settings& settings, bool log);

}  // namespace cairn::sim::shard
