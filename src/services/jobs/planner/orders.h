// The orders that make a worker agree with the plan.
#pragma once

#include "proto/cairn/jobs.pb.h"
#include "src/services/jobs/planner/task_table.h"
#include "src/services/jobs/planner/worker_table.h"

namespace cairn::jobs {

// They follow from its last beat, so they are repeated until a beat shows their effect. An error comes
// from the store's files.
Result<jobspb::Orders> OrdersFor(const LiveWorker& worker, TaskTable& task_table,
                                 mvcc::Store& store);

}  // namespace cairn::jobs
