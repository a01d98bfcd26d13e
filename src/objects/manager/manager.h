// Manager: watches the nodes, frees garbage, and repairs, moves and scrubs copies. Every member with a copy of `files`
// has one on that copy's loop, once the ledger has started. Only the leader's acts. Its steps follow
// from the records and the nodes' reports, and each may run twice. So the next leader simply goes on.
#pragma once

#include <absl/functional/any_invocable.h>

#include <chrono>
#include <cstdint>
#include <functional>
#include <memory>
#include <string>
#include <string_view>

#include "src/base/status.h"
#include "src/base/types.h"
#include "src/env/executor.h"

namespace cairn::background {
class Board;
}
namespace cairn::membership {
class MajorityClock;
}
namespace cairn::mvcc {
class Store;
}

namespace cairn::objects {

class NodeClient;

struct ManagerOptions {
  env::Duration trash_time = env::seconds(120);    // --objects-trash-time
  env::Duration repair_after = env::seconds(600);  // --repair-after
  env::Duration away_after = env::seconds(5);      // a silent node gets no new extents
  env::Duration tick = env::milliseconds(500);
  env::Duration scrub_interval = std::chrono::hours(14 * 24);  // --scrub-interval; 0: never
  uint32_t failing_faults = 10;                                // this many get a disk drained
  // The few dead blocks of an extent with many objects are freed after about this time.
  env::Duration sweep_interval = std::chrono::hours(24);
};

class Manager {
 public:
  using Applied = absl::AnyInvocable<void(Result<std::string>)>;
  // All of these outlive the manager.
  struct Parts {
    env::Executor& executor;
    mvcc::Store& store;
    NodeClient& nodes;
    ClusterId cluster;
    std::function<bool()> leads;
    // As Replica::Propose, with a deadline of some seconds. `done` runs once, in a later turn.
    std::function<void(std::string command, Applied done)> propose;
    // As Replica::ReadIndex, likewise.
    std::function<void(absl::AnyInvocable<void(Status)> done)> catch_up;
    // Whether the cluster has a member with a node's name. The lost disks of former members
    // are removed.
    std::function<bool(std::string_view node)> is_member;
    const membership::MajorityClock& clock;
    std::string_view store_name = {};
  };

  Manager(Parts parts, const ManagerOptions& options);
  ~Manager();

  // Waits that have begun go on, and end by the new times. `tick` must stay the same.
  void SetOptions(const ManagerOptions& options);
  // `board` outlives the manager.
  void ReportTo(background::Board& board);

 private:
  struct Jobs;
  const std::unique_ptr<Jobs> jobs_;
};

}  // namespace cairn::objects
