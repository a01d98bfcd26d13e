// Planner: gives tasks to workers, and moves jobs on. It exists on the store's loop while its member leads
// the store `files`. It keeps nothing that the next leader would miss, and each of its commands is
// safe whenever it arrives. Without jobs and workers it does nothing at all.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <string>
#include <string_view>
#include <vector>

#include "src/base/lifetime.h"
#include "src/cluster/membership/majority_clock.h"
#include "src/env/log_limit.h"
#include "src/env/timer.h"
#include "src/objects/catalog/records.h"
#include "src/services/jobs/planner/dispatch.h"
#include "src/services/jobs/planner/options.h"
#include "src/services/jobs/planner/task_table.h"
#include "src/services/jobs/planner/worker_table.h"

namespace cairn::jobs {

class Planner {
 public:
  // The references outlive the planner.
  struct Parts {
    env::Executor& executor;
    mvcc::Store& store;
    // As Replica::Propose, with a deadline of some seconds. `done` runs once, in a later turn.
    std::function<void(std::string command, QueryAnswer done)> propose;
    const membership::MajorityClock& clock;
    const auth::Directory* directory = nullptr;
    std::function<bool()> may_delete_by_age = [] { return true; };
    uint64_t term = 1;  // in which it leads
  };

  // Queries that it holds at its end get no answer, so they are asked of the next leader.
  Planner(Parts parts, const PlannerOptions& options);

  // From the Machine's observer.
  void OnChange(const RecordChange& change);
  // A beat or an inquiry, with its first byte.
  void OnQuery(std::string_view query, QueryAnswer answer);

  mvcc::Store& store() const { return parts_.store; }
  const TaskTable& task_table() const { return task_table_; }
  const WorkerTable& worker_table() const { return worker_table_; }
  const PlannerCounts& counts() const { return counts_; }

 private:
  struct Asked {
    jobspb::Inquiry inquiry;
    env::Time until;
    QueryAnswer answer;
  };

  void Plan();
  void MoveOn(PlannedJob& job);
  jobspb::Command::Lose FindLostMaps(const PlannedJob& job) const;
  void JudgeSubmitters();
  void Sweep();
  void Propose(uint64_t subject, jobspb::Command command);
  void AnswerBeats();
  void AnswerInquiries();
  void WakeAt(env::Time time);

  const Parts parts_;
  const PlannerOptions options_;
  TaskTable task_table_;
  WorkerTable worker_table_;
  PlannerCounts counts_;
  std::vector<Asked> asked_;
  // When the next command for a job may be proposed; Never while one is on its way. The job 0 stands
  // for all that have ended.
  std::map<uint64_t, env::Time> barred_;
  env::Time next_judgement_{};
  env::Timer timer_{parts_.executor};
  env::Time wake_ = env::Time::Never();
  env::LogLimit errors_, failed_commands_;
  env::TurnTask plan_;
  Lifetime lifetime_;
};

}  // namespace cairn::jobs
