// Options of one simulated run: which faults occur, how severe they are, and how the members are
// configured. All are drawn from the run's seed (swarm testing, Groce et al., ISSTA 2012), except
// those fixed on the command line.
#pragma once

#include <cstdint>
#include <optional>
#include <string>

#include "src/base/random.h"
#include "src/env/sim/world.h"

namespace cairn::sim {

struct Workload;

// The kinds of fault that a nemesis can cause.
enum class Fault : uint8_t {
  kKill,           // kill -9 of one process
  kPowerLoss,      // of one machine
  kCrashAtFileOp,  // either of them, in the middle of a file operation
  kCrashAtTask,    // either of them, between two tasks of a turn
  kAllPowerLoss,   // of all machines at the same time
  kPause,
  kIsolate,  // one member is cut off from all others
  kSplit,    // the members are split into two groups
  kOneWay,   // one direction between two members is cut
  kReset,    // resets connections
  kSlowDisk,
  kClockJump,
  kDiskFull,
  // The member stops and is restarted, with or without its page cache.
  kSyncError,
  // A whole machine is suspended, and most of its clocks stop.
  kSuspend,
  kClockDrift,   // a clock runs faster or slower, within the leases' limits
  kDiskStall,    // syncs take longer than several elections
  kTransfer,     // leadership is transferred to any member
  kPlannedStop,  // a leader hands over, then its process ends
  kMembers,      // members are added, promoted and removed
  kDamageStore,  // on one member, while the others are intact
  kDamageLog,    // the same
  // Only runs without a workload and without users have the next two.
  kReadErrors,      // some or all reads fail for a while, on one disk or on all at once
  kDiskNearlyFull,  // there is too little room to merge a store's files
};
inline constexpr int kFaults = 24;
const char* FaultName(Fault fault);

// The kinds of damage that these two faults cause.
enum class Damage : uint8_t {
  kStoreFileLost,
  kStoreFolderLost,
  kStoreBits,
  kStoreBlock,  // becomes unreadable
  kLogFolderLost,
  kLogIdentityLost,
  kSegmentLost,
  kLogByte,
  kLogStretch,
  kLogBlock,  // becomes unreadable and cannot be partly written
  kAllLost,   // log, state and identity
};
inline constexpr int kDamages = 11;
const char* DamageName(Damage damage);

// Faults of whole frames between members, above the streams.
struct LinkFaults {
  double lose = 0;
  double duplicate = 0;
  double delay = 0;
  env::Duration max_delay = env::milliseconds(100);
};

struct RunOptions {
  uint64_t seed = 0;
  size_t members = 3;  // initially
  size_t spares = 0;   // machines that may join later
  bool strict_reconfig = true;
  size_t clients = 4;
  size_t keys = 5;
  size_t watchers = 2;
  env::Duration safety_phase = env::seconds(10);
  env::Duration think_time_max = env::milliseconds(40);
  env::Duration request_timeout = env::milliseconds(1500);

  env::sim::WorldOptions world;
  LinkFaults link;
  bool fault_on[kFaults] = {};
  env::Duration fault_gap_max = env::milliseconds(1500);
  env::Duration fault_length_max = env::milliseconds(2000);

  env::Duration heartbeat = env::milliseconds(50);
  env::Duration election = env::milliseconds(500);
  bool pre_vote = true;
  bool check_quorum = true;
  bool leader_leases = false;
  uint32_t lease_drift_percent = 10;
  bool leases_differ = false;  // some members sometimes run without them
  uint64_t segment_bytes = 64 << 10;
  size_t inline_sync_bytes = 64 << 10;
  size_t window_bytes = 16 << 10;
  size_t apply_slice_keys = 2;
  uint64_t max_log_ahead_bytes = 64 << 10;
  uint64_t least_cut_entries = 20;
  uint64_t max_log_behind_bytes = 0;
  uint32_t snapshot_piece_bytes = 4096;
  uint64_t scrub_bytes_per_second = 0;
  size_t value_bytes_max = 200;
  size_t max_append_bytes = 4096;
  uint32_t max_inflight_messages = 16;
  size_t max_cache_bytes = 64 << 10;
  size_t max_uncommitted_bytes = 1 << 20;
  size_t group_loops = 1;
  // Members restart after crashes with a newer version (docs/operating/versions.md).
  bool rolling_upgrade = false;
  // The minimum interval between log entries with a lease's remaining time. There is also none
  // before half of that time has passed.
  env::Duration lease_checkpoint = env::seconds(5);

  size_t client_memory_bytes = 512 << 20;  // the budget of a whole server's port
  // Whole servers serve users, who have permissions and tokens (users_run.h). The clients are these
  // users.
  bool with_users = false;
  size_t connection_loops = 0;  // of each server
  env::Duration token_life = env::seconds(300);
  env::Duration change_gap_max = env::milliseconds(100);  // between two changes of permissions

  // A service's clients, instead of etcd's.
  const Workload* workload = nullptr;

  // The limit for how many millionths a clock may run faster or slower. With it, no two clocks
  // differ by more than the leases' allowed drift.
  int64_t clock_drift_ppm_max() const;
  bool AnyFault() const;
  std::string ToString() const;
};

struct Overrides {
  bool with_users = false;
  const Workload* workload = nullptr;
  std::optional<size_t> members;
  std::optional<size_t> clients;
  std::optional<size_t> group_loops;
  std::optional<env::Duration> safety_phase;
  bool no_faults = false;
  std::optional<Fault> only;  // only this kind of fault, with perfect links
};

// Picks one of the choices with equal probability.
template <class T>
T OneOf(Random& random, std::initializer_list<T> choices) {
  return *(choices.begin() + random.Below(choices.size()));
}

RunOptions DrawOptions(uint64_t seed, const Overrides& overrides);

}  // namespace cairn::sim
