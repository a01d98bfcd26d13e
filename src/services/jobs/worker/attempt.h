// WorkerAttempt: one attempt, from its assignment to the answer for its report. It goes through these
// steps, of which the slot's thread does all that blocks:
//
//     shipped files -> split or shuffle -> task -> parts and log -> report, and cleaning
#pragma once

#include <cstdint>
#include <deque>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "proto/cairn/jobs.pb.h"
#include "src/services/jobs/worker/job.h"
#include "src/services/jobs/worker/kept_programs.h"
#include "src/services/jobs/worker/shuffle.h"
#include "src/services/jobs/worker/transfers.h"

namespace cairn::jobs {

struct WorkerSlot {
  KeptPrograms programs;  // the thread's
  std::unique_ptr<env::Worker> thread;
  uint64_t last_job = 0;
};

class WorkerAttempt {
 public:
  // It has ended, or has news that the planner must hear at once (`urgent`). It must not destroy it.
  using OnChange = std::function<void(bool urgent)>;

  // It begins at once. Destroy it when it has ended, or after the slot's thread.
  WorkerAttempt(WorkerContext& context, WorkerSlot& slot, std::shared_ptr<WorkerJob> job,
                jobspb::Assignment assignment, uint64_t session, OnChange on_change);

  // Ends it without a report. It does nothing once the report is on its way.
  void Cancel();
  // Like Cancel, but it also gives up its report. For the end of the job or the session.
  void Abandon();
  void OnPlaces();

  const env::Worker& thread() const { return tools_.thread; }
  uint64_t job() const { return assignment_.attempt().task().job(); }
  bool takes_slot() const { return step_ != Stage::kReporting && !ended(); }
  bool ended() const { return cleaned_ && (!reporting_ || reporting_->done()); }
  void Describe(jobspb::Beat::Running* to) const;

 private:
  enum class Stage { kInput, kTask, kUploading, kReporting, kCancelled };
  using Blame = jobspb::Report::Failure::Blame;
  struct Output {
    std::string name;
    std::string path;
    uint64_t bytes = 0;
  };
  struct Outcome {
    TaskResult result;
    bool machine_failed = false;
    uint64_t log_bytes = 0;
  };

  bool is_map() const { return !assignment_.attempt().task().reduce(); }
  const Spec& spec() const { return *job_->spec(); }
  bool HasPrograms() const { return jobs::HasPrograms(spec(), !is_map()); }
  bool MakesMapFile() const { return is_map() && job_->spec().ok() && spec().reducers > 0; }
  double Fraction() const;
  uint64_t Millis() const;

  // Each of these routines that fails says so in the report.
  env::Routine<> Work();
  env::Routine<> Ship();
  env::Routine<> UploadOutputs(const Outcome& outcome);

  void EndShipping();
  env::Routine<Status> GetInput();
  env::Future<Status> MakeItsPrograms();
  void ReturnPrograms(bool succeeded);
  env::Future<Outcome> RunTask();
  Outcome RunTaskOnThread(std::vector<ReduceInput> inputs, bool encrypted);
  KeptMapFile MapFileOf(const TaskResult& result) const;
  std::vector<Output> Succeed(const TaskResult& result);
  void FailTask(const Outcome& outcome);
  void Fail(Blame blame, const std::string& cause);
  void Conclude();
  void Stop(Stage stage);
  void Clean();
  env::Routine<> SendReport();

  const std::shared_ptr<WorkerJob> job_;
  const jobspb::Assignment assignment_;
  const OnChange on_change_;
  const env::Time began_;
  // It begins the paths of the task's other files. A folder would cost more than a small map.
  const std::string prefix_;
  const std::string programs_folder_;  // no file of ours is where programs can write
  const std::string output_;           // the task's: a map file, or a part
  TaskIdentity identity_;
  MapTask map_;

  // The thread's.
  ScratchFiles files_;
  Progress progress_;
  std::optional<AttemptSetup> setup_;
  KeptPrograms& kept_programs_;
  AttemptPrograms* programs_ = nullptr;  // the loop may look at it in Stage::kTask

  const AttemptTools tools_;
  Stage step_ = Stage::kInput;
  std::string shipping_to_;  // a folder, while this attempt downloads the job's shipped files
  uint64_t downloaded_ = 0;  // of the split
  std::optional<Shuffle> shuffle_;
  std::deque<UploadedFile> uploads_;
  std::optional<KeptMapFile> map_file_;
  jobspb::Report report_;
  bool cleaned_ = false;
  std::optional<env::Routine<>> working_;
  std::optional<env::Routine<>> reporting_;
};

}  // namespace cairn::jobs
