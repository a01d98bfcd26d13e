// IdleTimer: notices that nothing has been written for a while.
#pragma once

#include <utility>

#include "src/env/timer.h"

namespace cairn::wal {

class IdleTimer {
 public:
  // `work` runs once after each Arm. It must call IsIdle, because there may have been writes since.
  IdleTimer(env::Executor& executor, env::Duration delay, env::Task work)
      : executor_(executor), delay_(delay), work_(std::move(work)), last_write_(executor.Now()) {}

  void Arm() {
    if (!timer_.waiting()) timer_.After(delay_, [this] { work_(); });
  }
  void NoteWrite() { last_write_ = executor_.Now(); }
  bool IsIdle() const { return executor_.Now() - last_write_ >= delay_; }

 private:
  env::Executor& executor_;
  const env::Duration delay_;
  env::Task work_;
  env::Time last_write_;
  env::Timer timer_{executor_};
};

}  // namespace cairn::wal
