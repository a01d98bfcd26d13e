// Timer: at most one task that waits for its time. A new task replaces it, and destroying the timer
// cancels it. A task may set, cancel or destroy its own timer. Use it on its executor's loop.
#pragma once

#include <utility>

#include "src/env/executor.h"

namespace cairn::env {

// The executor must outlive a timer that waits.
class Timer {
 public:
  explicit Timer(Executor& executor) : executor_(executor) {}
  Timer(const Timer&) = delete;
  Timer& operator=(const Timer&) = delete;
  ~Timer() { Cancel(); }

  // The task never runs inside these calls. It must not own the timer, or neither is ever freed.
  void At(Time time, Task task) {
    Cancel();
    task_ = std::move(task);  // kept here, so that the executor's task needs no allocation
    id_ = executor_.Schedule(time, [this] {
      id_ = {};
      std::exchange(task_, nullptr)();
    });
  }
  void After(Duration wait, Task task) { At(executor_.Now() + wait, std::move(task)); }
  void Soon(Task task) { At(executor_.Now(), std::move(task)); }
  // Runs a copy of `task` after each period. A late run delays the later ones, so they never pile up.
  template <class Repeated>
  void Every(Duration period, const Repeated& task) {
    After(period, [this, period, task] {
      Every(period, task);
      task();
    });
  }

  void Cancel() {
    if (!waiting()) return;
    executor_.Cancel(std::exchange(id_, {}));
    const Task cancelled = std::exchange(task_, nullptr);  // its destructor may use the timer
  }
  // False again when the task begins to run, except with Every.
  bool waiting() const { return id_ != TimerId(); }

 private:
  Executor& executor_;
  TimerId id_;
  Task task_;
};

}  // namespace cairn::env
