// What the manager's jobs share. They read this member's records without a ReadIndex. Those may be
// old, and the member may no longer lead: every order and command is safe whenever it arrives.
#pragma once

#include <cstddef>
#include <cstdint>
#include <deque>
#include <map>
#include <optional>
#include <utility>
#include <vector>

#include "src/cluster/background/pages.h"
#include "src/cluster/background/runner.h"
#include "src/objects/ledger/placement.h"
#include "src/objects/ledger/records.h"
#include "src/objects/manager/agenda.h"
#include "src/objects/manager/manager.h"
#include "src/objects/manager/refusals.h"
#include "src/objects/manager/whole_copies.h"

namespace cairn::objects {

class ManagerContext {
 public:
  ManagerContext(Manager::Parts given, const ManagerOptions& chosen)
      : parts(std::move(given)), options(chosen) {}

  // Every member calls it once a tick, so that a new leader knows how old things are. The ledger has
  // no times, because the clocks of machines may differ. A restart begins all waits again.
  void Observe();
  env::Time now() const { return parts.executor.Now(); }

  // These are as of the last tick or command, so keep no reference over a wait.
  const pb::LedgerState& state() const { return state_; }
  const NodeRecords& nodes() const { return nodes_; }
  bool frozen() const;
  // Whether a refill has had this cluster begin with ReadOldDisks.
  bool has_marked_old_disks() const { return state_.old_disks_marked_by() == parts.cluster.value; }
  // How many extents a job should work on at once, to keep the disks busy.
  size_t Width() const;
  int64_t unix_ms() const { return parts.executor.UnixNanos() / 1'000'000; }
  // The lists before this position have been in the trash for long enough.
  uint64_t ripe_trash_end() const { return ripe_trash_end_; }
  // When this member first saw the disk's current turn. One that stays away may have several.
  env::Time TurnBegan(const pb::DiskRecord& disk) const;

  // With NoteAbsences. Nothing: there is no such extent, or the store has failed.
  std::optional<pb::ExtentRecord> FindExtent(uint64_t extent) const;
  background::Pages Keys(const LedgerKey& from, const LedgerKey& to, size_t page_size) const;
  // The blocks that references touch, but for those of the lists that `skips` chooses.
  using SkipsList = std::function<bool(uint64_t list)>;
  env::Routine<Result<std::vector<BlockRange>>> ReadLiveBlocks(
      uint64_t extent, const SkipsList* skips = nullptr) const;
  env::Routine<Status> Propose(const pb::LedgerCommand& command, pb::LedgerReply* reply = nullptr);
  env::Future<Status> CatchUp() const;

  const Manager::Parts parts;
  ManagerOptions options;
  Refusals refusals;
  WholeCopies whole;
  // The collector adds each extent that it has met: the released ones, and those that have lost
  // blocks, or gained or lost a file.
  Agenda to_code, to_move;
  env::Time swept = now();  // when this member last ended a sweep, or else its start

 private:
  struct Seen {
    uint64_t number = 0;
    env::Time at;
    bool away = false;  // of a turn
  };
  void Refresh();

  pb::LedgerState state_;
  NodeRecords nodes_;
  std::map<uint64_t, Seen> turns_;  // by disk
  std::deque<Seen> trash_ends_;     // that are not ripe yet
  uint64_t ripe_trash_end_ = 0;
};

}  // namespace cairn::objects
