// Executor: the single loop on which a member's components run. Worker: a thread beside it.
//
// A *turn* of the loop has these steps:
//
// 1. Collect everything that is ready: sockets, timers, posted tasks.
// 2. Run its handlers.
// 3. Run the turn-end tasks in the order of their requests, until none is left.
// 4. Sleep.
//
// Components collect work in handlers and do it once at the end of the turn (TurnTask). This is how
// work gets batched. A turn-end task may request further turn-end tasks; they run last in the same
// turn.
//
// Call everything here on the loop's own thread, except Post, which any thread may call (loops.h). The
// real executor is an epoll loop (posix/); the simulated one is a queue in virtual time (sim/). Code
// that uses this interface cannot tell them apart.
#pragma once

#include <absl/functional/any_invocable.h>

#include <cstdint>
#include <memory>
#include <span>
#include <string_view>

#include "src/base/check.h"
#include "src/base/random.h"
#include "src/env/time.h"

namespace cairn::env {

using Task = absl::AnyInvocable<void()>;

// Identifies a scheduled timer. 0: no timer.
struct TimerId {
  uint64_t value = 0;
  friend bool operator==(const TimerId&, const TimerId&) = default;
};

// A thread that runs its jobs in order, one at a time.
class Worker {
 public:
  // Waits for the current job. Drops the jobs that have not started, and every `done`.
  virtual ~Worker() = default;
  // Runs `work` on the worker's thread, then `done` on the executor's loop. `done` never runs
  // inside this call. In simulation, `work` runs at a later virtual time. A crash may come before
  // it, in the middle of its file operations, or between it and `done`.
  virtual void Run(Task work, Task done) = 0;
};

// Which threads run first when CPU time is short.
enum class Priority {
  kOrdinary,    // the same as the loop, because others wait for the result
  kBackground,  // may be slow: yields to the loop and to ordinary workers
};

// The number of a loop that runs groups: 0 for the main loop, and from 1 for the group loops.
using Lane = uint8_t;
inline constexpr Lane kMainLoop = 0;
inline constexpr Lane kMostLanes = 32;

class Executor {
 public:
  virtual ~Executor() = default;

  // The time, read once per turn. It is cheap, and the same for all handlers of a turn.
  virtual Time Now() const = 0;
  // The current time, to measure the duration of a step inside a turn.
  virtual Time NowExact() const = 0;
  // The current time of a clock that keeps running while the machine is suspended (CLOCK_BOOTTIME).
  // The clock of Now may stop then. Only differences are meaningful.
  virtual Time BootTime() const = 0;
  // The wall clock in nanoseconds since 1970. It may jump, so use it only for output, for ids and
  // for times that other machines must understand, such as the end of a token.
  virtual int64_t UnixNanos() const = 0;

  // Runs `task` in a later turn. Only this function may be called from other threads.
  virtual void Post(Task task) = 0;
  // Runs `task` at the end of this turn.
  virtual void AtTurnEnd(Task task) = 0;
  // Runs `task` once the time is at least `at`, but never inside this call.
  virtual TimerId Schedule(Time at, Task task) = 0;
  // Returns true if the timer was still waiting. It will not run then.
  virtual bool Cancel(TimerId id) = 0;

  virtual std::unique_ptr<Worker> NewWorker(std::string_view name, Priority priority) = 0;
  // The source of all random numbers, so that runs can be replayed: election timeouts, ids,
  // backoff.
  virtual Random& random() = 0;
  // Fills `bytes` with random bytes that nobody can guess: for keys, salts and tokens. The numbers
  // of random() can be computed from earlier ones. Simulated runs can be replayed here too.
  // Only the server needs it, so the executor of another program may leave it out.
  virtual void FillSecret(std::span<char> /*bytes*/) {
    CHECK(false, "this executor has no source of secrets");
  }

  // kMainLoop, unless this is a group loop.
  virtual Lane lane() const { return kMainLoop; }
  // Whether the caller may use this loop's objects: it runs on this loop, or the loop does not run.
  virtual bool IsCurrent() const { return true; }
  void AssertCurrent() const { DCHECK(IsCurrent(), "a task uses an object of another loop"); }

  // An executor may pass its tasks on to another, and drop them when its owner ends. This is the loop
  // behind it, which outlives it.
  virtual Executor& loop() { return *this; }
  // Wraps a task for loop(), so that it is dropped with those of this executor.
  virtual Task Scoped(Task task) { return task; }
};

// A piece of work that runs at most once per turn, at its end, however often it is requested. The
// owner keeps the TurnTask as a member. Destroying it cancels the request.
class TurnTask {
 public:
  TurnTask(Executor& executor, Task work)
      : state_(std::make_shared<State>(State{std::move(work)})), executor_(&executor) {}
  TurnTask(const TurnTask&) = delete;
  TurnTask& operator=(const TurnTask&) = delete;
  ~TurnTask() { state_->withdrawn = true; }

  void Request() {
    if (state_->waiting) return;
    state_->waiting = true;
    executor_->AtTurnEnd([state = state_] {
      state->waiting = false;
      if (!state->withdrawn) state->work();
    });
  }

 private:
  struct State {
    Task work;
    bool waiting = false;
    bool withdrawn = false;
  };
  std::shared_ptr<State> state_;
  Executor* executor_;
};

}  // namespace cairn::env
