// The orders that make a worker agree with the plan.
#pragma once

#include "proto/cairn/jobs.pb.h"
#include "src/services/jobs/planner/board.h"
#include "src/services/jobs/planner/crew.h"

namespace cairn::jobs {

// They follow from its last beat, so they are repeated until a beat shows their effect. An error comes
// from the store's files.
Result<jobspb::Orders> OrdersFor(const LiveWorker& worker, Board& board, mvcc::Store& store);

}  // namespace cairn::jobs
