// One simulated run of `cairn pair` (docs/internals/testing.md).
#pragma once

#include "sim/primary/copies.h"
#include "sim/run.h"

namespace cairn::sim::pair {

// Like Run.
RunResult RunPair(const RunOptions& options, const Settings& settings, bool log);

}  // namespace cairn::sim::pair
