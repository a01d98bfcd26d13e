// ReadLeaseClock: tells the core the time for its read leases (raft::Clock).
#pragma once

#include <cstdint>

#include "src/base/mutation.h"
#include "src/env/executor.h"
#include "src/raft/raw_node.h"

namespace cairn::replica {

class ReadLeaseClock {
 public:
  // `wanted`: the core counts promises on this clock.
  ReadLeaseClock(const env::Executor& executor, raft::RawNode& node, bool wanted)
      : executor_(executor), node_(node), wanted_(wanted) {}

  // Call it before each event that has just arrived.
  void Tell() {
    if (wanted_) node_.Step(raft::Clock{Read(executor_)});
  }

  // Reads the time now, not the one from the turn's beginning. Since then a read may have arrived,
  // and a lease may have expired.
  static uint64_t Read(const env::Executor& executor) {
    if (MUTATION("lease-on-wall-clock")) return static_cast<uint64_t>(executor.UnixNanos());
    const env::Time now =
        MUTATION("lease-on-stopping-clock") ? executor.NowExact() : executor.BootTime();
    return static_cast<uint64_t>(now.since_start.count());
  }

 private:
  const env::Executor& executor_;
  raft::RawNode& node_;
  const bool wanted_;
};

}  // namespace cairn::replica
