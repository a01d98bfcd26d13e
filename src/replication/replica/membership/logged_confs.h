// LoggedConfs: the changes of the configuration that the log holds and the state machine has not
// applied yet. A configuration is in force as soon as its entry is in the log (dissertation 4.1).
// So others must know of it before it is applied.
#pragma once

#include <vector>

#include "src/raft/raw_node.h"
#include "src/replication/replica/replica.h"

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

}  // namespace cairn::replica
