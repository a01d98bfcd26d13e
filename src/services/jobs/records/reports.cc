#include "src/services/jobs/records/reports.h"

#include <algorithm>
#include <utility>
#include <vector>

#include "src/base/mutation.h"
#include "src/base/probe.h"
#include "src/objects/catalog/limits.h"
#include "src/services/jobs/core/counters.h"
#include "src/services/jobs/records/entry.h"
#include "src/services/jobs/records/limits.h"
#include "src/services/jobs/records/records.h"
#include "src/services/jobs/records/rights.h"

namespace cairn::jobs {
namespace {

std::string TooManyCounters() {
  return "the job has more than " + std::to_string(kMaxCounters) + " counters; use fewer";
}

bool HasTooManyCounters(const jobspb::Job& job) {
  if (job.maps().counters().size() + job.reduces().counters().size() <=
      static_cast<int>(kMaxCounters)) {
    return false;
  }
  CounterList all = job.maps().counters();
  AddCounters(job.reduces().counters(), &all);
  const auto own = std::count_if(all.begin(), all.end(), [](const jobspb::Counter& named) {
    return named.group() != counter::kGroup;
  });
  return static_cast<size_t>(own) > kMaxCounters ||
         std::max(job.maps().counters_size(), job.reduces().counters_size()) > kMaxStageCounters;
}

void FailJob(JobEntry& entry, std::string message, jobspb::Job* job) {
  entry.EndJob(jobspb::Job::FAILED, TroubleOf(jobspb::Trouble::FAILED, std::move(message)), job);
}

void CountMachineFailure(JobEntry& entry, const std::string& why, jobspb::Job* job,
                         jobspb::Task* task) {
  task->set_machine_failures(task->machine_failures() + 1);
  if (task->machine_failures() < job->max_machine_failures()) return;
  FailJob(entry,
          "machines or the network have set a task back " +
              std::to_string(task->machine_failures()) + " times. The last time: " + why,
          job);
}

void WarnOnce(const std::string& warning, jobspb::Job* job) {
  if (job->warnings_size() < kMaxJobWarnings && std::ranges::count(job->warnings(), warning) == 0) {
    job->add_warnings(warning);
  }
}

// A reduce must never join two runs of a map that differ. The parts of the old round stay in their
// records, and go with the next report or with the job.
void BeginReducesAgain(jobspb::Job* job) {
  if (MUTATION("jobs-mixed-map-runs")) return;
  PROBE("jobs", "a lost map gives another output");
  job->set_reduce_round(job->reduce_round() + 1);
  jobspb::Stage& reduces = *job->mutable_reduces();
  reduces.clear_done();
  reduces.clear_given_up();
  reduces.clear_outputs();
  reduces.clear_output_bytes();
  reduces.clear_counters();
}

class ReportTaker {
 public:
  ReportTaker(JobEntry& entry, const jobspb::Report& report)
      : entry_(entry), report_(report), id_(report.attempt().task()) {}

  jobspb::Reply::Verdict Take(bool lives) {
    if (!entry_.FindJob(id_.job(), &job_) || id_.index() >= stage().tasks()) {
      return jobspb::Reply::REFUSED;
    }
    task_ = entry_.FindTask(id_.job(), id_.reduce(), id_.index());
    const auto is_this = [this](const auto& ended) { return ended.id() == report_.attempt().id(); };
    if (std::ranges::any_of(task_.history(), is_this)) return jobspb::Reply::ACCEPTED;
    if (job_.state() != jobspb::Job::RUNNING) return jobspb::Reply::REFUSED;
    if (!IsWanted()) {
      PROBE("jobs", "an attempt reports too late");
      if (MUTATION("jobs-loser-counts")) {
        AddCounters(report_.success().counters(), stage().mutable_counters());
        entry_.SaveJob(job_);
      }
      return jobspb::Reply::REFUSED;
    }
    if (!lives || !MayNameAll()) return jobspb::Reply::SESSION_ENDED;

    if (task_.round() != report_.attempt().round()) {
      ClearResult();
      task_.set_round(report_.attempt().round());
    }
    Remember();
    report_.has_success() ? Succeed(report_.success()) : Fail(report_.failure());
    entry_.SaveTask(id_, task_);
    entry_.SaveJob(job_);
    return jobspb::Reply::ACCEPTED;
  }

 private:
  using Task = jobspb::Task;

  jobspb::Stage& stage() { return id_.reduce() ? *job_.mutable_reduces() : *job_.mutable_maps(); }

  bool IsWanted() const {
    const Task::State state = StateOf(job_, id_.reduce(), task_);
    const bool open = state == Task::OPEN || state == Task::LOST ||
                      (MUTATION("jobs-two-attempts-accepted") && report_.has_success());
    const bool early =
        id_.reduce() && report_.has_success() && job_.maps().done() < job_.maps().tasks();
    return open && !early && report_.attempt().round() == RoundOf(job_, id_.reduce(), task_);
  }

  bool MayNameAll() {
    const auto may = [this](const catalogpb::Body& body) {
      return entry_.ledger.MayName(objects::SessionId(report_.session()), SlicesOfBody(body)).ok();
    };
    return may(report_.log()) && std::ranges::all_of(report_.success().parts(),
                                                     [&](auto& part) { return may(part.body()); });
  }

  void Remember() {
    if (task_.history_size() == kMaxHistory) {
      entry_.ledger.Drop(task_.history(0).log_list());
      task_.mutable_history()->DeleteSubrange(0, 1);
    }
    Task::Ended& ended = *task_.add_history();
    ended.set_id(report_.attempt().id());
    ended.set_number(report_.attempt().number());
    if (report_.has_failure()) {
      const bool blameless = report_.failure().blame() == jobspb::Report::Failure::MACHINE;
      ended.set_how(blameless ? Task::Ended::SET_BACK : Task::Ended::FAILED);
    }
    ended.set_worker(report_.worker());
    ended.set_millis(report_.millis());
    ended.set_log_data(report_.log().data());
    entry_.ledger.Add(SlicesOfBody(report_.log()), ended.mutable_log_list());
  }

  void ClearResult() {
    entry_.DropParts(&task_);
    task_.set_state(Task::OPEN);
    task_.clear_attempt();
    task_.clear_session();
    task_.clear_address();
    task_.clear_checksum();
    task_.clear_counters();
  }

  uint64_t PartBytes() const {
    uint64_t bytes = 0;
    for (const Task::Part& part : task_.parts()) bytes += part.data().size() + part.list().bytes();
    return bytes;
  }

  // The task gets its result, or is given up. A lost map leaves the sums only now, because the
  // reduces may finish with what they have fetched of it.
  void Close(Task::State state, bool same_output) {
    jobspb::Stage& sums = stage();
    if (task_.state() == Task::LOST) {
      PROBE("jobs", "a lost map runs again");
      sums.set_done(sums.done() - 1);
      sums.set_outputs(sums.outputs() - static_cast<uint32_t>(task_.parts_size()));
      sums.set_output_bytes(sums.output_bytes() - PartBytes());
      SubtractCounters(task_.counters(), sums.mutable_counters());
      if (!same_output) BeginReducesAgain(&job_);
    }
    ClearResult();
    task_.set_state(state);
    sums.set_done(sums.done() + 1);
  }

  void Succeed(const jobspb::Report::Success& success) {
    Close(Task::DONE, success.checksum() == task_.checksum());
    task_.set_attempt(report_.attempt().id());
    task_.set_session(report_.session());
    task_.set_address(success.address());
    task_.set_checksum(success.checksum());
    *task_.mutable_counters() = success.counters();
    for (const jobspb::Report::Part& given : success.parts()) {
      Task::Part& part = *task_.add_parts();
      part.set_name(given.name());
      part.set_etag(given.etag());
      part.set_data(given.body().data());
      entry_.ledger.Add(SlicesOfBody(given.body()), part.mutable_list());
    }
    jobspb::Stage& sums = stage();
    sums.set_outputs(sums.outputs() + static_cast<uint32_t>(task_.parts_size()));
    sums.set_output_bytes(sums.output_bytes() + PartBytes());
    AddCounters(task_.counters(), sums.mutable_counters());
    for (const std::string& warning : success.warnings()) WarnOnce(warning, &job_);
    if (HasTooManyCounters(job_)) FailJob(entry_, TooManyCounters(), &job_);

    // Publishing would find that too, but only after the job has filled the disks.
    catalogpb::Bucket bucket;
    if (task_.parts().empty() || !entry_.records.FindBucket(job_.bucket(), &bucket)) return;
    if (jobspb::Trouble trouble = CheckQuota(bucket, job_); IsTrouble(trouble)) {
      entry_.EndJob(jobspb::Job::FAILED, std::move(trouble), &job_);
    }
  }

  void Fail(const jobspb::Report::Failure& failure) {
    using Failure = jobspb::Report::Failure;
    const std::string& message = failure.message();
    if (failure.blame() == Failure::MACHINE)
      return CountMachineFailure(entry_, message, &job_, &task_);
    task_.set_failures(task_.failures() + 1);
    if (failure.blame() != Failure::JOB && task_.failures() < stage().max_attempts()) return;
    Close(Task::GIVEN_UP, /*same_output=*/false);
    jobspb::Stage& sums = stage();
    sums.set_given_up(sums.given_up() + 1);
    if (failure.blame() == Failure::JOB ||
        sums.given_up() * 100 > sums.max_failed_percent() * sums.tasks()) {
      return FailJob(entry_, message, &job_);
    }
    WarnOnce("the output lacks a task that was given up: " + message.substr(0, message.find('\n')),
             &job_);
  }

  JobEntry& entry_;
  const jobspb::Report& report_;
  const jobspb::TaskId& id_;
  jobspb::Job job_;
  Task task_;
};

}  // namespace

std::string FaultOfReport(const jobspb::Report& report) {
  const jobspb::Report::Success& success = report.success();
  int slices = report.log().slices_size();
  uint64_t log_bytes = report.log().data().size();
  for (const objects::pb::Slice& slice : report.log().slices()) log_bytes += slice.length();
  bool fits = report.what_case() != jobspb::Report::WHAT_NOT_SET && IsPlainBody(report.log()) &&
              log_bytes <= kMaxLogBytes && report.worker().size() <= kMaxLabelBytes &&
              report.failure().message().size() <= kMaxMessageBytes &&
              success.address().size() <= kMaxLabelBytes &&
              success.parts_size() <= kMaxReportParts && success.warnings_size() <= kMaxJobWarnings;
  for (const jobspb::Report::Part& part : success.parts()) {
    slices += part.body().slices_size();
    fits &= IsPlainBody(part.body()) && !part.name().empty() &&
            part.name().size() <= kMaxPartNameBytes && part.etag().size() <= objects::kMaxNameBytes;
  }
  for (const jobspb::Counter& named : success.counters()) {
    fits &= std::max(named.group().size(), named.name().size()) <= kMaxCounterNameBytes;
  }
  for (const std::string& warning : success.warnings()) fits &= warning.size() <= kMaxMessageBytes;
  if (!fits) return "a worker has made a report that is malformed";
  if (success.counters_size() > kMaxStageCounters) return TooManyCounters();
  if (slices <= kMaxReportSlices) return "";
  return "a part is too large: it has over " + std::to_string(kMaxReportSlices) +
         " slices; raise -numReduceTasks";
}

jobspb::Reply::Verdict TakeReport(JobEntry& entry, const jobspb::Report& report, bool lives) {
  return ReportTaker(entry, report).Take(lives);
}

void FailRunningJob(JobEntry& entry, const jobspb::Command::Fail& fail) {
  jobspb::Job job;
  if (!entry.FindJob(fail.job(), &job) || job.state() != jobspb::Job::RUNNING) return;
  FailJob(entry, fail.message(), &job);
  entry.SaveJob(job);
}

void LoseMaps(JobEntry& entry, const jobspb::Command::Lose& lose) {
  jobspb::Job job;
  if (!entry.FindJob(lose.job(), &job) || job.state() != jobspb::Job::RUNNING ||
      job.reduces().tasks() == 0) {
    return;
  }
  jobspb::TaskId id;
  id.set_job(lose.job());
  for (const jobspb::Command::Lose::Map& map : lose.maps()) {
    jobspb::Task task = entry.FindTask(lose.job(), false, map.index());
    if (task.state() != jobspb::Task::DONE || task.attempt() != map.attempt()) continue;
    task.set_state(jobspb::Task::LOST);
    task.set_round(task.round() + 1);
    if (!map.complaint().empty()) CountMachineFailure(entry, map.complaint(), &job, &task);
    id.set_index(map.index());
    entry.SaveTask(id, task);
  }
  if (HasEnded(job)) entry.SaveJob(job);
}

}  // namespace cairn::jobs
