// The times and bounds of the planner. None of them decides whether something is safe.
#pragma once

#include <chrono>
#include <cstddef>

#include "src/env/time.h"

namespace cairn::jobs {

struct PlannerOptions {
  // A beat waits this long for orders. Keep it below the election timeout, after which it is repeated.
  env::Duration hold = env::milliseconds(500);
  env::Duration inquiry_hold = env::milliseconds(200);  // the pace of the progress bar
  // A new leader waits this long for the workers' beats, before it plans jobs that ran already.
  env::Duration grace = env::seconds(1);
  // The attempts and map files of a worker that is silent for this long are given up.
  env::Duration silent_after = env::seconds(5);
  // No task gets a second attempt before it has run for this long.
  env::Duration slow_after = env::seconds(3);
  // A job that has waited this long takes slots and memory from accounts with more than their share.
  env::Duration preempt_after = env::seconds(10);
  env::Duration abandon_after = env::seconds(60);  // without a step of its preparation

  // Ended jobs and their logs stay for `keep`. Beyond `max_kept` of them, they stay for `keep_at_least`.
  env::Duration keep = std::chrono::hours(24);
  env::Duration keep_at_least = std::chrono::minutes(10);
  size_t max_kept = 1000;
};

}  // namespace cairn::jobs
