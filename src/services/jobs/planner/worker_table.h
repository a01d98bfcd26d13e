// WorkerTable: the workers and their attempts, as their beats tell of them. None of this is in the
// log. A new leader learns it from the beats, which are asked of it again at once.
#pragma once

#include <absl/functional/any_invocable.h>

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "proto/cairn/jobs.pb.h"
#include "src/services/jobs/planner/options.h"
#include "src/services/jobs/planner/task_table.h"

namespace cairn::jobs {

using QueryAnswer = absl::AnyInvocable<void(Result<std::string>)>;

struct LiveAttempt {
  enum class Standing : uint8_t {
    kUnjudged,  // its job is not loaded yet
    kWanted,    // it counts in PlannedTask::running
    kUnwanted,  // it is to be cancelled
    kReported,  // its report is in the records
  };

  jobspb::Beat::Running told;  // by the last beat, or by the planner before that
  Standing standing = Standing::kUnjudged;
  bool seen = false;         // in a beat
  bool last_resort = false;  // no worker has the room that it probably needs
  env::Time began;
  // The lists of slices that it may read, once WorkerRights has looked them up.
  mutable std::optional<std::vector<uint64_t>> inputs;

  const jobspb::TaskId& task() const { return told.attempt().task(); }
  bool wanted() const { return standing == Standing::kWanted; }
  bool takes_slot() const {
    return standing != Standing::kReported && told.phase() != jobspb::Beat::Running::REPORTING;
  }
};

struct LiveWorker {
  jobspb::Beat beat;  // the last one, without `running`
  env::Time heard;
  QueryAnswer answer;  // set while that beat is held
  std::map<uint64_t, LiveAttempt> attempts;

  uint32_t BusySlots() const;
};

class WorkerTable {
 public:
  WorkerTable(env::Executor& executor, TaskTable& task_table, const PlannerOptions& options,
              uint64_t term)
      : executor_(executor),
        task_table_(task_table),
        options_(options),
        term_(term),
        began_(executor.Now()) {}

  void OnBeat(jobspb::Beat beat, QueryAnswer answer);
  // Drops silent workers, and judges all attempts by the task table.
  void Review();
  // The task is open.
  LiveAttempt& Assign(LiveWorker& worker, PlannedJob& job, bool reduce, uint32_t index);
  void Cancel(LiveAttempt& attempt) { Release(attempt, LiveAttempt::Standing::kUnwanted); }

  // Whether workers may still be unknown to this new leader.
  bool counting() const { return executor_.Now() - began_ < options_.grace; }
  // Whether the map files of a session are out of reach.
  bool IsGone(uint64_t session) const;
  uint32_t Slots() const;
  std::map<uint64_t, LiveWorker>& workers() { return workers_; }  // by session
  const std::map<uint64_t, LiveWorker>& workers() const { return workers_; }

 private:
  void Release(LiveAttempt& attempt, LiveAttempt::Standing standing);
  void Judge(LiveAttempt& attempt);
  void Orphan(const LiveWorker& worker, LiveAttempt& attempt);
  template <class Predicate>
  void DropWorkers(Predicate goes);

  env::Executor& executor_;
  TaskTable& task_table_;
  const PlannerOptions options_;
  const uint64_t term_;
  const env::Time began_;
  std::map<uint64_t, LiveWorker> workers_;
};

}  // namespace cairn::jobs
