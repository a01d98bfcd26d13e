// Timer: at most one waiting task, which ends with its owner.
#pragma once

#include <utility>

#include "src/env/executor.h"

namespace cairn::node {

class Timer {
 public:
  explicit Timer(env::Executor& executor) : executor_(executor) {}
  Timer(const Timer&) = delete;
  Timer& operator=(const Timer&) = delete;
  ~Timer() { Cancel(); }

  // Replaces the task that waits. A task may destroy its timer.
  void After(env::Duration wait, env::Task task) {
    Cancel();
    id_ = executor_.Schedule(executor_.Now() + wait, std::move(task));
  }
  void Soon(env::Task task) { After(env::Duration(0), std::move(task)); }
  void Cancel() { executor_.Cancel(std::exchange(id_, {})); }

 private:
  env::Executor& executor_;
  env::TimerId id_;
};

}  // namespace cairn::node
