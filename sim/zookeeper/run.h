// One simulated run with ZooKeeper's clients
// (docs/internals/testing.md#simulating-zookeepers-clients).
#pragma once

#include "sim/run.h"

namespace cairn::sim::zk {

// The choices of the seed besides the RunOptions.
struct Settings {
  bool linearizable_reads;
  env::Duration session_timeout;
};

// Like Run.
RunResult RunZooKeeper(const RunOptions& options, const Settings& settings, bool log);

}  // namespace cairn::sim::zk
