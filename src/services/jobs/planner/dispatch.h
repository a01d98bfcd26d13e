// Dispatch: decides which tasks the free slots get. docs/internals/jobs.md has the rules in words.
#pragma once

#include <cstdint>

#include "src/services/jobs/planner/task_table.h"
#include "src/services/jobs/planner/worker_table.h"

namespace cairn::jobs {

// Since this member leads.
struct PlannerCounts {
  uint64_t attempts = 0;
  uint64_t near_maps = 0;  // attempts on a machine with their input
  uint64_t second_attempts = 0;
  uint64_t lost_maps = 0;
  uint64_t preemptions = 0;
  uint64_t evictions = 0;
};

// Only workers whose beats are held get attempts.
void Dispatch(env::Time now, const PlannerOptions& options, TaskTable& task_table,
              WorkerTable& worker_table, PlannerCounts* counts);

}  // namespace cairn::jobs
