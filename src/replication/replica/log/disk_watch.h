// DiskWatch: notices that the disk no longer accepts writes. Nothing else shows this for a leader:
// its heartbeats continue, and its followers wait for entries that it cannot commit.
//
// If the log has a disk of its own, the state machine's disk may hang alone. Then entries are
// committed, but no client is answered.
#pragma once

#include <optional>

#include "src/base/ring.h"
#include "src/replication/replica/options.h"
#include "src/replication/replica/state_machine.h"
#include "src/replication/replica/ticks.h"

namespace cairn::replica {

class DiskWatch {
 public:
  DiskWatch(const Options& options, const StateMachine& machine, const Ticks& ticks)
      : options_(options), machine_(machine), ticks_(ticks) {}

  // The log's writes; they end in the order in which they began. One that needs no sync may wait
  // for another that does.
  void WriteBegan(bool must_sync) {
    writes_begun_.push_back(must_sync ? ticks_.count() : kNeedsNoSync);
  }
  void WriteEnded() { writes_begun_.pop_front(); }

  // Called at each tick. Returns whether the disk is stalled, if that has changed. `entries_wait`:
  // committed entries wait for the state machine.
  std::optional<bool> Poll(bool entries_wait);

 private:
  static constexpr uint64_t kNeedsNoSync = UINT64_MAX;

  // How old the oldest write that is still open was at that tick.
  env::Duration LogAgeAt(uint64_t tick) const;
  env::Duration StateAge(bool entries_wait);

  const Options& options_;
  const StateMachine& machine_;
  // Ages are counted in ticks. A process that was suspended, or took long to open its files, has
  // not yet heard of the writes that ended meanwhile.
  const Ticks& ticks_;
  Ring<uint64_t> writes_begun_;  // the tick of each write that is not durable yet, or kNeedsNoSync
  LogIndex state_durable_;       // the state machine's durable() at the last tick
  uint64_t state_moved_ = 0;     // the last tick at which that had moved, or nothing waited for it
  uint64_t last_poll_ = 0;       // a tick
  bool stalled_ = false;
};

}  // namespace cairn::replica
