// One run with a volume: faults of members and programs, then trials without faults.
#pragma once

#include <cstddef>

#include "sim/run.h"

namespace cairn::sim::volume {

// Choices of the seed. The times are so short that faults outlast them.
struct Settings {
  size_t patch_bytes;
  env::Duration keep;
  env::Duration lock_silence;
  bool moves;
};

RunResult RunVolumes(const RunOptions& options, const Settings& settings, bool log);

}  // namespace cairn::sim::volume
