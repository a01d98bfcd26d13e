// One simulated run with ZooKeeper's clients (docs/internals/zookeeper-simulation.md).
#pragma once

#include "sim/run.h"

namespace cairn::sim {

// Like Run.
RunResult RunZooKeeper(const RunOptions& options, bool log);

}  // namespace cairn::sim
