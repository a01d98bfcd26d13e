// IdleTimer: notices that nothing has been written for a while.
#pragma once

#include <utility>

#include "src/env/executor.h"

namespace cairn::wal {

class IdleTimer {
 public:
  // `work` runs once after each Arm. It must call IsIdle, because there may have been writes since.
  IdleTimer(env::Executor& executor, env::Duration delay, env::Task work)
      : executor_(executor), delay_(delay), work_(std::move(work)), last_write_(executor.Now()) {}
  IdleTimer(const IdleTimer&) = delete;
  IdleTimer& operator=(const IdleTimer&) = delete;
  ~IdleTimer() {
    if (timer_.value != 0) executor_.Cancel(timer_);
  }

  void Arm() {
    if (timer_.value != 0) return;
    timer_ = executor_.Schedule(executor_.Now() + delay_, [this] {
      timer_ = {};
      work_();
    });
  }
  void NoteWrite() { last_write_ = executor_.Now(); }
  bool IsIdle() const { return executor_.Now() - last_write_ >= delay_; }

 private:
  env::Executor& executor_;
  const env::Duration delay_;
  env::Task work_;
  env::Time last_write_;
  env::TimerId timer_;
};

}  // namespace cairn::wal
