// Runner: the clock of some background jobs. Job: work that is done in passes, one at a time.
// docs/internals/loop.md#background-work has an example. Use them on the executor's thread.
#pragma once

#include <cstdint>
#include <functional>
#include <list>
#include <map>
#include <optional>
#include <string>
#include <string_view>

#include "src/base/status.h"
#include "src/cluster/background/report.h"
#include "src/env/guarded.h"
#include "src/env/routine.h"
#include "src/env/timer.h"

namespace cairn::background {

class Job;
class Runner;

// The reports of a member's runners, for its status. Runners of any loop write to it, and any loop
// reads it. A report is at most one tick old.
class Board {
 public:
  // Sorted by store and name.
  JobReports Reports();

 private:
  friend class Runner;
  env::Guarded<std::map<const Runner*, JobReports>> reports_;
};

// For a job that runs once a `period`, with reports that are at most `longest` old: a tick that
// divides the period. It is rounded down, so pause for `period / tick * tick`.
inline env::Duration TickDividing(env::Duration period, env::Duration longest) {
  return period / ((period - env::Duration(1)) / longest + 1);
}

class Runner {
 public:
  // `store` names what the jobs work for. At each tick, `on_tick` runs first. It may add and
  // destroy jobs, but not the runner. The runner outlives its jobs.
  Runner(env::Executor& executor, std::string store, env::Duration tick,
         env::Task on_tick = nullptr);
  Runner(const Runner&) = delete;
  Runner& operator=(const Runner&) = delete;
  ~Runner();

  // The next tick comes no later than that.
  void SetTick(env::Duration tick);
  // Adds the jobs whose pass takes a while, and those with a recent error.
  void AddReports(JobReports* reports) const;
  // Keeps these reports on `board`, which must outlive the runner.
  void ReportTo(Board& board) { board_ = &board; }

 private:
  friend class Job;
  void ScheduleTick();
  void Publish();

  env::Executor& executor_;
  const std::string store_;
  env::Duration tick_;
  env::Task on_tick_;
  env::Time next_tick_;
  env::Timer timer_{executor_};
  std::list<Job*> jobs_;
  Board* board_ = nullptr;
  bool on_board_ = false;
};

// A pass begins at the first tick after the last one's pause. It should end at once if there is
// nothing to do. The pause doubles with each pass in a row that fails, up to 30 ticks or 15 s.
class Job {
 public:
  using Pass = std::function<env::Routine<Status>(Job&)>;
  // Such as "this member leads". While it is false no pass begins, and one that runs is cancelled.
  using When = std::function<bool()>;

  // `name` says what it does, such as "repair copies". `unit` is what it counts, such as "bytes".
  Job(Runner& runner, std::string name, std::string_view unit, Pass pass, When when = nullptr);
  Job(const Job&) = delete;
  Job& operator=(const Job&) = delete;
  ~Job();

  // ---- For the pass

  void Advance(uint64_t units = 1) { done_ += units; }
  uint64_t done() const { return done_; }
  // For the error of a part. The pass may go on, but counts as failed.
  void Note(const Status& status);
  // The pause grows by four times what this pass takes, up to 15 s in all.
  void Rest() { rests_ = true; }
  // The next pass begins no sooner than this from now, and no later for a failure.
  void PauseFor(env::Duration time);

  // ---- For its owner

  // Ends the pause.
  void RunSoon() { next_ = {}; }
  // Does now what the next tick would do. Not from inside the pass.
  void Poll();

 private:
  friend class Runner;
  env::Time now() const { return runner_.executor_.Now(); }
  void End();

  Runner& runner_;
  const std::list<Job*>::iterator place_;
  const std::string name_;
  const std::string_view unit_;
  const Pass pass_;
  const When when_;

  env::Time next_;
  env::Duration backoff_{0};
  uint32_t failures_ = 0;
  Status error_;
  env::Time error_at_;
  // Of the present or last pass:
  env::Time began_;
  uint64_t done_ = 0;
  bool failed_ = false, rests_ = false, paused_ = false, waited_ = false;
  std::optional<env::Routine<Status>> running_;
};

}  // namespace cairn::background
