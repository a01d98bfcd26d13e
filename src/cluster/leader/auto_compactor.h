// AutoCompactor: regularly compacts old revisions, as set by etcd's flags --auto-compaction-mode
// and --auto-compaction-retention. Every member has one, but only the leader's proposes
// compactions. A compaction is a command in the log, like a client's.
//
// - Mode "periodic" removes revisions that are older than the period. It records the current
//   revision ten times per period, or per hour if that is shorter. Once a recorded revision is a
//   period old, it compacts to it. The first compaction comes after a whole period, the next ones
//   after each period or hour. All members record revisions, so a new leader can continue
//   immediately.
// - Mode "revision" keeps a fixed number of revisions and removes older ones every 5 minutes.
//
// Use on the executor's thread only.
#pragma once

#include <cstddef>
#include <cstdint>
#include <deque>
#include <string>

#include "src/base/status.h"
#include "src/base/types.h"
#include "src/cluster/background/runner.h"
#include "src/cluster/leader/auto_compaction.h"
#include "src/cluster/leader/duty_log.h"
#include "src/replication/replica/replica.h"
#include "src/store/mvcc/store.h"

namespace cairn::leader {

class AutoCompactor {
 public:
  // Requires options.on(). The other arguments must outlive the compactor.
  AutoCompactor(env::Executor& executor, replica::Replica& replica, const mvcc::Store& store,
                std::string store_name, NodeId self, AutoCompaction options);

  void ReportTo(background::Board& board) { runner_.ReportTo(board); }
  // Null, as initially: the replica and the store.
  void SetLog(DutyLog* log) { log_ = log; }

 private:
  int64_t Revision() const { return log_ != nullptr ? log_->newest_revision() : store_.revision(); }
  void Note();
  env::Routine<Status> CompactIfDue(background::Job& job);
  // The revision to compact to now, or 0 for none.
  int64_t Due() const;

  env::Executor& executor_;
  replica::Replica& replica_;
  const mvcc::Store& store_;
  const NodeId self_;
  DutyLog* log_ = nullptr;
  const AutoCompaction options_;
  const env::Duration interval_;  // time between two checks
  const env::Duration tick_;

  std::deque<int64_t> noted_;  // periodic: the revisions at the last checks, oldest first
  env::Time last_success_;     // periodic: initially the start time
  env::Duration pause_;        // periodic: from the last success to the next compaction
  int64_t last_revision_ = 0;  // of the last compaction
  background::Runner runner_;
  background::Job job_;
};

}  // namespace cairn::leader
