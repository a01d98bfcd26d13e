// Fiber: stands in for the thread of a job that blocks, such as a backup. The simulator has no threads,
// so it gives one to each worker whose name begins with "backup". A real process has none.
#pragma once

#include <functional>
#include <span>

#include "src/env/time.h"

namespace cairn::env {

class Fiber {
 public:
  // The one that runs. Null on a loop, and on a real thread.
  static inline thread_local Fiber* current = nullptr;

  virtual Time Now() const = 0;
  // Lets the rest of the world run. It may return earlier.
  virtual void Sleep(Duration most) = 0;
  // The result ends a Sleep. The loop may call it, also after the fiber's end.
  virtual std::function<void()> Waker() = 0;
  // As Executor::FillSecret.
  virtual void FillSecret(std::span<char> bytes) = 0;

 protected:
  ~Fiber() = default;
};

}  // namespace cairn::env
