// The parts that the API of one volume uses.
#pragma once

#include <atomic>
#include <chrono>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <string>

#include "src/base/memory_pool.h"
#include "src/cluster/background/runner.h"
#include "src/cluster/version/versions.h"
#include "src/env/executor.h"
#include "src/replication/replica/replica.h"
#include "src/services/frontend/catch_up.h"
#include "src/services/frontend/quota.h"
#include "src/services/volumes/api/keep.h"
#include "src/services/volumes/state/machine.h"

namespace cairn::traffic {
class Meter;
}

namespace cairn::volumes {

// The simulator makes these short.
struct VolumeTimes {
  env::Duration tick = kWorkingEvery / 2;
  env::Duration lock_silence = kLockSilence;
  env::Duration lock_grace = env::seconds(3);  // for a holder whose stream or leader is gone
  // A program has no thread to show life while it computes. So its open stream counts for this long.
  env::Duration lock_idle = std::chrono::minutes(1);
  env::Duration request_timeout = env::seconds(7);
  env::Duration least_keep = kLeastKeep;
  env::Duration trim_every = std::chrono::minutes(1);
  env::Duration pin_after = std::chrono::minutes(1);  // the age of the snapshot's commit
  env::Duration pin_lease = std::chrono::minutes(10);
};

// Of all volumes of a process, since its start. All loops share them.
struct VolumeStats {
  using Count = std::atomic<uint64_t>;
  Count sessions = 0;                        // open now
  Count held_bytes = 0;                      // of requests that wait now
  Count requests = 0;                        // that were answered
  Count failed = 0;                          // of these, through no fault of the client
  std::atomic<env::Duration::rep> time = 0;  // that they took
  Count commits = 0, conflicts = 0, lock_waits = 0;
  Count blocks_read = 0, bytes_written = 0;
  Count uploads_abandoned = 0;
  // The process stops. A stream that closes then says nothing of its program.
  std::atomic<bool> stopping = false;
};

// The references outlive the API.
struct VolumeParts {
  env::Executor& executor;
  replica::Replica& replica;
  mvcc::Store& store;
  Machine& machine;
  const auth::Directory& directory;
  const alarm::Alarms& alarms;
  const version::Versions& versions;
  const frontend::CatchUp& catch_up;
  frontend::Quota& quota;
  background::Board& board;
  NodeId self;
  std::string name;
  std::function<bool(NodeId)> has_copy;
  // Gets all errors of the volume's reads, and looks for damage.
  std::function<void(const Status&)> read_failed;
  VolumeTimes times;
  std::shared_ptr<VolumeStats> stats;
  MemoryPool::Share memory;         // that of the client port
  traffic::Meter* meter = nullptr;  // may be null

  // An older member would refuse a commit for good, although its base may still be applied.
  bool HasEarlyTurns() const { return versions.Allows(version::kSeventh); }
  env::Time Deadline() const { return executor.Now() + times.request_timeout; }
  uint64_t UnixMs() const { return static_cast<uint64_t>(executor.UnixNanos() / 1'000'000); }
};

constexpr uint64_t InMs(env::Duration duration) {
  return static_cast<uint64_t>(duration / env::milliseconds(1));
}

}  // namespace cairn::volumes
