#include "src/services/jobs/wiring/member_setup.h"

#include <algorithm>
#include <map>
#include <string>
#include <tuple>
#include <utility>
#include <vector>

#include "proto/cairn/monitor.pb.h"
#include "src/cluster/monitor/json.h"
#include "src/cluster/monitor/risks.h"
#include "src/cluster/monitor/words.h"
#include "src/objects/client/range_reader.h"
#include "src/objects/node/store_kind.h"
#include "src/services/console/calls.h"
#include "src/services/frontend/metrics_text.h"
#include "src/services/jobs/planner/inquiries.h"
#include "src/services/jobs/planner/planner.h"
#include "src/services/jobs/records/calls.h"
#include "src/services/jobs/records/records.h"
#include "src/services/jobs/wiring/hosted_planner.h"
#include "src/services/jobs/wiring/operator_calls.h"
#include "src/services/s3/wiring/console_calls.h"

namespace cairn::jobs {
namespace {

Status StatusForConsole(const jobspb::Trouble& trouble) {
  if (trouble.kind() == jobspb::Trouble::DENIED) return console::NoRight("see more of these jobs");
  const bool passes = trouble.kind() == jobspb::Trouble::UNAVAILABLE;
  return {passes ? StatusCode::kUnavailable : StatusCode::kNotFound, trouble.message()};
}

env::Routine<Result<jobspb::Answer>> InquireFor(s3::ConsoleVisit& visit, jobspb::Inquiry& inquiry) {
  if (visit.request.root) {
    inquiry.mutable_caller()->set_is_operator(true);
  } else {
    *inquiry.mutable_caller() = visit.caller;
  }
  inquiry.set_job(visit.request.Get("target"));
  const env::Future<Result<std::string>> answered;
  visit.writer.client.AskLeader(EncodeInquiry(inquiry), answered.Setter());
  const Result<std::string> bytes = co_await answered;
  Result<jobspb::Answer> answer = DecodeAnswer(bytes);
  if (answer.ok() && IsTrouble(answer->trouble())) co_return StatusForConsole(answer->trouble());
  co_return answer;
}

// All jobs, or the target with its details.
console::ConsoleAnswer JobsAsJson(s3::ConsoleVisit& visit) {
  jobspb::Inquiry inquiry;
  visit.request.Get("target").empty() ? inquiry.set_list(true) : inquiry.set_wait(false);
  const Result<jobspb::Answer> answer = co_await InquireFor(visit, inquiry);
  if (!answer.ok()) co_return answer.status();
  std::vector<std::string> rows;
  for (const jobspb::JobInfo& job : answer->jobs()) rows.push_back(monitor::ToJson(job));
  co_return JsonObject().List("jobs", rows).End();
}

console::ConsoleAnswer TasksAsJson(s3::ConsoleVisit& visit) {
  constexpr uint32_t kPage = 200;
  jobspb::Inquiry inquiry;
  inquiry.mutable_tasks()->set_first(static_cast<uint32_t>(visit.request.Number("first")));
  inquiry.mutable_tasks()->set_limit(kPage);
  const Result<jobspb::Answer> answer = co_await InquireFor(visit, inquiry);
  if (!answer.ok()) co_return answer.status();
  std::vector<std::string> rows;
  for (const jobspb::TaskInfo& task : answer->tasks()) {
    std::vector<std::string> ids;
    for (const auto& attempt : task.attempts()) ids.push_back(Quoted(std::to_string(attempt.id())));
    rows.push_back(JsonObject().Raw("task", monitor::ToJson(task)).List("ids", ids).End());
  }
  co_return JsonObject().List("tasks", rows).End();
}

console::ConsoleAnswer LogAsJson(s3::ConsoleVisit& visit) {
  jobspb::Inquiry inquiry;
  inquiry.mutable_log()->set_task(static_cast<uint32_t>(visit.request.Number("task")));
  inquiry.mutable_log()->set_attempt(visit.request.Number("attempt"));
  const Result<jobspb::Answer> answer = co_await InquireFor(visit, inquiry);
  if (!answer.ok()) co_return answer.status();
  if (!answer->log().has_range()) co_return Quoted(answer->log().data());
  const catalogpb::ReadReply found = PartOfContent(answer->log(), 0, SizeOfContent(answer->log()));
  objects::RangeReader reader(visit.writer.client, visit.writer.extents, found);
  std::string text;
  while (!reader.at_end()) {
    const env::Future<Result<objects::RangeReader::Pieces>> read;
    reader.Next(read.Setter());
    const auto pieces = co_await read;
    if (!pieces.ok()) co_return pieces.status();
    for (const SharedBytes& piece : *pieces) text.append(piece.view());
  }
  co_return Quoted(text);
}

// The console's calls for jobs. The planner judges them as those of `cairn job`.
void AddJobCalls(console::ConsoleCalls& calls) {
  constexpr console::ConsoleCall kJobs{"jobs", "target", console::Level::kWrite,
                                       audit::Kind::kAccess};
  constexpr console::ConsoleCall kJobsTasks{"jobs/tasks", "target first", console::Level::kWrite,
                                            audit::Kind::kAccess};
  constexpr console::ConsoleCall kJobsLog{"jobs/log", "target task attempt", console::Level::kWrite,
                                          audit::Kind::kAccess};

  if (calls.objects == nullptr) return;
  calls.Add(kJobs, s3::OnDataLoop(calls, JobsAsJson));
  calls.Add(kJobsTasks, s3::OnDataLoop(calls, TasksAsJson));
  calls.Add(kJobsLog, s3::OnDataLoop(calls, LogAsJson));
}

using Shown = cairnpb::Jobs;

// All members get the report each second.
constexpr int kShownJobs = 12;
constexpr int kShownWithEnded = 5;
constexpr size_t kShownTasks = 240;  // of all jobs together

Shown::State ShownStateOf(const jobspb::JobInfo& job) {
  if (job.state() == jobspb::Job::SUCCEEDED) return Shown::SUCCEEDED;
  if (job.state() == jobspb::Job::FAILED) return Shown::FAILED;
  if (job.state() == jobspb::Job::KILLED) return Shown::KILLED;
  return job.maps().running() + job.reduces().running() > 0 ? Shown::RUNNING : Shown::WAITING;
}

Shown::Job& ShowRecord(const jobspb::Job& record, const Planner& planner, Shown* to) {
  const jobspb::JobInfo info = InfoOf(record, planner.task_table(), planner.worker_table());
  Shown::Job& job = *to->add_jobs();
  job.set_id(info.id());
  job.set_name(monitor::Printable(info.name()));
  job.set_state(ShownStateOf(info));
  job.set_submitted_ms(info.submitted());
  if (HasEnded(record)) job.set_ended_ms(info.ended());
  job.set_maps(info.maps().tasks());
  job.set_maps_done(info.maps().done());
  job.set_reduces(info.reduces().tasks());
  job.set_reduces_done(info.reduces().done());
  job.set_progress(job.reduces() == 0 ? info.maps().fraction()
                                      : (info.maps().fraction() + info.reduces().fraction()) / 2);
  return job;
}

// Those that run get room first, and then the others in their order.
void ShowTasks(const PlannedJob& job, const WorkerTable& worker_table, size_t room,
               Shown::Job* to) {
  std::map<std::pair<bool, uint32_t>, Shown::Task> tasks;
  for (const auto& [session, worker] : worker_table.workers()) {
    for (const auto& [id, attempt] : worker.attempts) {
      if (!attempt.wanted() || attempt.task().job() != job.record.id() || tasks.size() == room)
        continue;
      Shown::Task& task = tasks[{attempt.task().reduce(), attempt.task().index()}];
      task.add_workers(monitor::Printable(worker.beat.name()));
      task.set_progress(std::max(task.progress(), attempt.told.progress()));
    }
  }
  for (const bool reduce : {false, true}) {
    const size_t count = job.stage(reduce).tasks.size();
    for (uint32_t i = 0; i < count && tasks.size() < room; ++i) tasks.try_emplace({reduce, i});
  }
  for (auto& [place, task] : tasks) {
    const PlannedTask& planned = job.stage(place.first).tasks[place.second];
    task.set_name((place.first ? "reduce " : "map ") + std::to_string(place.second));
    task.set_attempts(planned.attempts);
    if (planned.open()) {
      task.set_state(planned.running > 0 ? Shown::RUNNING : Shown::WAITING);
    } else {
      task.set_state(planned.state == jobspb::Task::DONE ? Shown::SUCCEEDED : Shown::FAILED);
      task.set_progress(planned.state == jobspb::Task::DONE ? 1 : 0);
    }
    if (task.workers().empty() && planned.worker != nullptr) {
      task.add_workers(monitor::Printable(*planned.worker));
    }
    *to->add_tasks() = std::move(task);
  }
}

void ShowJobs(const Planner& planner, Shown* to) {
  const TaskTable& task_table = planner.task_table();
  const size_t room = kShownTasks / std::clamp<size_t>(task_table.live().size(), 1, kShownJobs);
  for (const auto& [id, job] : task_table.live()) {
    if (job.record.state() != jobspb::Job::RUNNING) continue;
    to->set_running_jobs(to->running_jobs() + 1);
    if (to->jobs_size() == kShownJobs) continue;
    Shown::Job& shown = ShowRecord(job.record, planner, to);
    if (job.loaded) ShowTasks(job, planner.worker_table(), room, &shown);
  }
  objects::CatalogRecords records(planner.store(), /*waits=*/true);
  for (auto job = task_table.by_age().rbegin(); job != task_table.by_age().rend(); ++job) {
    jobspb::Job record;
    if (to->jobs_size() >= kShownWithEnded || !records.Find(keys::Job(job->second), &record)) break;
    if (record.state() != jobspb::Job::ABANDONED) ShowRecord(record, planner, to);
  }
}

void ShowWorkers(const WorkerTable& worker_table, Shown* to) {
  for (const auto& [session, live] : worker_table.workers()) {
    if (live.beat.slots() == 0) continue;
    Shown::Worker& worker = *to->add_workers();
    worker.set_name(monitor::Printable(live.beat.name()));
    worker.set_slots(live.beat.slots());
    worker.set_busy_slots(live.BusySlots());
  }
  std::sort(to->mutable_workers()->pointer_begin(), to->mutable_workers()->pointer_end(),
            [](const auto* a, const auto* b) { return a->name() < b->name(); });
  to->set_counting(worker_table.counting());
}

class RunningJobs final : public frontend::Running {
 public:
  explicit RunningJobs(const frontend::Process& process) : hosted_(process.host, {}) {
    AddOperatorCalls(process.host, process.calls);
  }

  void Describe(cairnpb::Vitals* vitals) const override {
    if (hosted_.planner() == nullptr) return;
    Shown shown;
    ShowJobs(*hosted_.planner(), &shown);
    ShowWorkers(hosted_.planner()->worker_table(), &shown);
    shown.set_term(hosted_.term().value);
    if (!shown.jobs().empty() || !shown.workers().empty())
      *vitals->mutable_jobs() = std::move(shown);
  }

  void AddConsoleCalls(console::ConsoleCalls& calls) override { AddJobCalls(calls); }

  void AddMetrics(frontend::MetricsText* page) const override {
    const Planner* planner = hosted_.planner();
    if (planner == nullptr) return;
    uint64_t busy = 0, waiting = 0;
    for (const auto& [session, worker] : planner->worker_table().workers())
      busy += worker.BusySlots();
    for (const auto& [id, job] : planner->task_table().live()) {
      for (const PlannedStage& stage : job.stages)
        waiting += stage.fresh.size() + stage.again.size();
    }
    const auto gauge = [page](const std::string& name, const char* help, uint64_t value) {
      page->Gauge("cairn_jobs_" + name, help, static_cast<double>(value));
    };
    gauge("running", "Jobs that have not ended", planner->task_table().live().size());
    gauge("waiting_tasks", "Tasks that wait for a slot or for maps", waiting);
    gauge("workers", "Workers that send heartbeats", planner->worker_table().workers().size());
    gauge("slots", "Slots of all workers", planner->worker_table().Slots());
    gauge("busy_slots", "Slots that run a task", busy);
    const auto count = [page](const std::string& name, const char* help, uint64_t value) {
      page->Counter("cairn_jobs_" + name + "_total", help, static_cast<double>(value));
    };
    const PlannerCounts& counts = planner->counts();
    count("attempts", "Attempts that this leader has begun", counts.attempts);
    count("near_maps", "First attempts of maps on a machine with their input", counts.near_maps);
    count("second_attempts", "Speculative attempts, started because a task was slow",
          counts.second_attempts);
    count("lost_maps", "Maps that must run again because their files are gone", counts.lost_maps);
    count("preemptions", "Attempts preempted for another account's job", counts.preemptions);
    count("evictions",
          "Times that a job's temporary files were deleted to make room for an older job",
          counts.evictions);
  }

 private:
  HostedPlanner hosted_;
};

void AddRisksOfJobs(const cairnpb::Report& report, monitor::Risks* risks) {
  const Shown& jobs = report.jobs();
  if (jobs.running_jobs() == 0 || !jobs.workers().empty() || jobs.counting()) return;
  risks->push_back({"jobs wait, because there is no worker",
                    "jobs",
                    {cairnpb::Problem::WARNING, "jobs_no_worker",
                     monitor::Counted(jobs.running_jobs(), "job waits", "jobs wait") +
                         ", because there is no worker.",
                     "Start one with `cairn worker`.", "docs/using/jobs.md#on-a-cluster"}});
}

}  // namespace

// S3's requests are larger than its own.
frontend::Setup MemberSetup() {
  return {.add_store_kinds = AddToStoreKind,
          .add_risks = AddRisksOfJobs,
          .start = frontend::Start<RunningJobs>,
          .home = objects::kStoreName};
}

}  // namespace cairn::jobs
