// WorkerPool: workers for jobs that need no order. Use it on one loop.
#pragma once

#include <algorithm>
#include <cstddef>
#include <memory>
#include <string_view>
#include <utility>
#include <vector>

#include "src/env/executor.h"

namespace cairn::objects {

class WorkerPool {
 public:
  // Workers of one name share their threads.
  WorkerPool(env::Executor& executor, std::string_view name, size_t count)
      : executor_(executor), workers_(count) {
    for (Slot& slot : workers_) slot.worker = executor.NewWorker(name, env::Priority::kOrdinary);
  }

  // Like Worker::Run. A job waits for another only if all workers are busy.
  template <class Done>
  void Run(env::Task work, Done done) {
    Slot& slot = *std::min_element(workers_.begin(), workers_.end(),
                                   [](const Slot& a, const Slot& b) { return a.jobs < b.jobs; });
    if (slot.jobs++ == 0) slot.moved = executor_.Now();
    slot.worker->Run(std::move(work), [this, &slot, then = std::move(done)]() mutable {
      --slot.jobs;
      slot.moved = executor_.Now();
      then();
    });
  }

  // When the oldest job that has not ended began. Never if all have ended.
  env::Time busy_since() const {
    env::Time oldest = env::Time::Never();
    for (const Slot& slot : workers_) {
      if (slot.jobs > 0) oldest = std::min(oldest, slot.moved);
    }
    return oldest;
  }

 private:
  struct Slot {
    std::unique_ptr<env::Worker> worker;
    size_t jobs = 0;
    env::Time moved;
  };
  env::Executor& executor_;
  std::vector<Slot> workers_;
};

}  // namespace cairn::objects
