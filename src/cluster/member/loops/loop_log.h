// How a group on a group loop uses the log, which is on the main loop. Its writes, cuts and reads are
// messages, so one sync still serves all loops. The replica cannot wait for some answers, so the
// group gets those when it opens. Sizes and damage may be one tick old.
#pragma once

#include <functional>
#include <map>
#include <memory>
#include <vector>

#include "src/replication/wal/wal.h"

namespace cairn::member {

struct LogFigures {
  static LogFigures Of(const wal::Wal& log, GroupId group);

  uint64_t retained_bytes = 0;
  uint64_t written_bytes = 0;
  wal::Reach reach;
  wal::Stats stats;
  std::vector<raft::EntryId> lost;
  LogIndex damaged_up_to;
};

// The log's state for one group, read before that group opens.
struct LogOfGroup {
  // On the main loop. A group of that loop needs no `confs`.
  static LogOfGroup Read(wal::Wal& log, GroupId group, bool with_confs);
  bool empty() const { return state.hard_state.term == Term() && state.log.last == LogIndex(); }

  wal::GroupState state;
  LogFigures figures;
  std::map<LogIndex, Result<std::vector<raft::Entry>>> confs;  // as Wal::ReadConfs gives each
  size_t max_entry_bytes = 0, max_groups = 0;
};

// `log` and both executors outlive the result, which must be used on `own`. `refusal` is the main
// loop's: while it is not Ok, the group's writes fail with it.
std::unique_ptr<wal::Wal> NewLoopLog(env::Executor& own, env::Executor& main, wal::Wal& log,
                                     GroupId group, LogOfGroup start, const Status* refusal);

}  // namespace cairn::member
