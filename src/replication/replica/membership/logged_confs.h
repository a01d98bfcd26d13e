// LoggedConfs: the changes of the configuration that the log holds and the state machine has not
// applied yet. A configuration is in force as soon as its entry is in the log (dissertation 4.1).
// So others must know of it before it is applied.
#pragma once

#include <vector>

#include "src/raft/raw_node.h"
#include "src/replication/replica/replica.h"
#include "src/replication/wal/wal.h"

namespace cairn::replica {

class LoggedConfs {
 public:
  // `entry` is of type kConfChange and follows all others.
  void Add(const raft::Entry& entry);
  // The log is about to be written. A write replaces all entries from its first one on.
  void Follow(const raft::Persist& write);
  // The state machine is now applying the change at `index`.
  void Applied(LogIndex index);

  // In order of index.
  const std::vector<UnappliedConf>& unapplied() const { return confs_; }

 private:
  std::vector<UnappliedConf> confs_;
};

// The configuration changes that a group's log holds above `applied`, in order. Errors as
// Wal::Read. `missing` is set if the data of some entries is lost, because changes may be among
// them.
Result<std::vector<raft::Entry>> ReadConfEntries(wal::Wal& wal, GroupId group, LogIndex applied,
                                                 LogIndex last, bool* missing);

}  // namespace cairn::replica
