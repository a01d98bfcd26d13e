// LostEntries: entries whose data this log has lost (docs/internals/snapshots.md#damage). Until the
// data is restored, or the entries are cut, the core must not lead or acknowledge as if it had
// them. Other members are asked for the data.
//
// A lost entry restricts the member no more than necessary. A leader needs the entries that it has
// not applied yet, and somebody must have those that the state machine does not hold durably.
#pragma once

#include <cstddef>
#include <functional>
#include <optional>
#include <vector>

#include "src/env/routine.h"
#include "src/net/transport/transport.h"
#include "src/raft/raw_node.h"
#include "src/replication/replica/log/log_cutter.h"
#include "src/replication/replica/log/lost_entry_frames.h"
#include "src/replication/replica/options.h"
#include "src/replication/replica/state_machine.h"
#include "src/replication/replica/turns.h"
#include "src/replication/wal/wal.h"

namespace cairn::replica {

class LostEntries {
 public:
  struct Callbacks {
    // Called at the end of the turn in which the set of lost entries has changed.
    std::function<void()> on_change;
    // As SnapshotHooks::OnStateNeeded.
    std::function<void(std::optional<LogIndex> least)> on_state_needed;
  };

  LostEntries(const Options& options, raft::RawNode& node, wal::Wal& wal, transport::Sender& sender,
              StateMachine& machine, LogCutter& cutter, Turns& turns, Callbacks callbacks);

  // Call it right after the start. Membership changes may have been among the lost entries, so the
  // configuration in force may differ from the core's. Once the data is restored, the replica
  // stops, to be created again.
  void ConfsMissing() { confs_missing_ = true; }

  // Finds the lost entries, tells the core and asks for them.
  void Poll();
  // Tells the core what it may do, if that has changed.
  void Restrict();
  bool Contains(LogIndex index) const;

  // Called at each tick in which it is due: asks the next member.
  void Ask();
  void OnFound(const EntryFound& found);
  // Sends another member the data that it has lost.
  void OnWanted(NodeId from, const EntriesWanted& wanted) {
    reads_.Start(from, Send(from, wanted));
  }

  // Cuts entries that are permanently lost, or in a damaged part of the log, once the state machine
  // holds them durably.
  void CutLost();
  void CutDamaged();

 private:
  void Report(bool first) const;
  void ReviewStateNeed();
  env::Future<Result<std::vector<raft::Entry>>> Read(LogIndex index) const;
  env::Routine<> ReadAgain();
  env::Routine<> Send(NodeId to, EntriesWanted wanted) const;
  void OnGone(LogIndex index);
  std::vector<NodeId> Peers() const;
  std::vector<raft::EntryId> NextWanted() const;

  const Options& options_;
  raft::RawNode& node_;
  wal::Wal& wal_;
  transport::Sender& sender_;
  StateMachine& machine_;
  LogCutter& cutter_;
  Turns& turns_;
  Callbacks callbacks_;

  std::vector<raft::EntryId> lost_;  // by index
  bool confs_missing_ = false;
  raft::Restriction restriction_;  // what the core was told last
  size_t times_asked_ = 0;         // since lost_ last changed
  LogIndex ask_after_;             // where the next question begins
  // The highest entry that is lost here, not applied, and cut by others. Only a snapshot has it.
  std::optional<LogIndex> state_needed_;
  env::RoutineSet<NodeId> reads_;  // for each member that wants entries, this one too
};

}  // namespace cairn::replica
