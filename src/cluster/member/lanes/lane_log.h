// LaneLog: the process's log, as one group on a lane sees it. Writes and cuts go through the IoQueue,
// so one sync still serves all lanes. Sizes are those of the question before, which is a tick old.
// All else is rare, and stops the other loops.
#pragma once

#include <memory>

#include "src/cluster/member/lanes/io_queue.h"
#include "src/replication/wal/wal.h"

namespace cairn::member {

// Completions run on `lane`, also after the result is gone. The references outlive all of them.
std::unique_ptr<wal::Wal> NewLaneLog(wal::Wal& log, GroupId group, IoQueue& queue,
                                     env::Executor& lane);

}  // namespace cairn::member
