// LogReads: entries that only the disk still holds, read for the core (raft::LogRead).
#pragma once

#include <vector>

#include "src/raft/raw_node.h"
#include "src/replication/replica/log/lost_entries.h"
#include "src/replication/replica/state_machine.h"
#include "src/replication/replica/turns.h"
#include "src/replication/wal/wal.h"

namespace cairn::replica {

class LogReads {
 public:
  LogReads(GroupId group, raft::RawNode& node, wal::Wal& wal, const StateMachine& machine,
           LostEntries& lost, Turns& turns)
      : group_(group), node_(node), wal_(wal), machine_(machine), lost_(lost), turns_(turns) {}

  // Reads now, or keeps the read for later.
  void Answer(const raft::LogRead& read);
  // Called once a turn: continues with the reads that the last turn had no time for.
  void BeginTurn();
  // Call it when the set of lost entries has changed.
  void RetryLost() { Retry(lost_reads_); }
  // Called periodically: repeats reads that found no free descriptor, or wait for a cut.
  void RetryStarved() { Retry(starved_); }

 private:
  void OnRead(const raft::LogRead& read, Result<std::vector<raft::Entry>> entries);
  bool IsNeeded(const raft::LogRead& read) const;
  void Retry(std::vector<raft::LogRead>& reads);
  bool HoldDamaged(const raft::LogRead& read);

  const GroupId group_;
  raft::RawNode& node_;
  wal::Wal& wal_;
  const StateMachine& machine_;
  LostEntries& lost_;
  Turns& turns_;

  size_t bytes_read_ = 0;  // in this turn
  bool answering_ = false;
  std::vector<raft::LogRead> late_;
  std::vector<raft::LogRead> lost_reads_;  // of entries whose data is lost
  std::vector<raft::LogRead> starved_;
};

}  // namespace cairn::replica
