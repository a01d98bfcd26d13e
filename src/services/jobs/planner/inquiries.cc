#include "src/services/jobs/planner/inquiries.h"

#include <algorithm>
#include <functional>
#include <optional>
#include <utility>
#include <vector>

#include "src/services/jobs/records/records.h"
#include "src/services/jobs/records/rights.h"

namespace cairn::jobs {
namespace {

constexpr size_t kListedAtOnce = 1000;

jobspb::JobInfo::Progress ProgressOf(const jobspb::Job& record, bool reduce,
                                     const TaskTable& task_table, const WorkerTable& worker_table) {
  const jobspb::Stage& stage = StageOf(record, reduce);
  jobspb::JobInfo::Progress progress;
  progress.set_tasks(stage.tasks());
  // A task that has made the job fail is not done.
  progress.set_done(stage.done() - (record.state() == jobspb::Job::FAILED ? stage.given_up() : 0));
  progress.set_given_up(stage.given_up());
  const auto live = task_table.live().find(record.id());
  float begun = 0;
  if (live != task_table.live().end() && live->second.loaded) {
    const PlannedStage& planned = live->second.stage(reduce);
    progress.set_done(stage.tasks() - planned.open);
    for (const auto& [session, worker] : worker_table.workers()) {
      for (const auto& [id, attempt] : worker.attempts) {
        const jobspb::TaskId& task = attempt.task();
        if (!attempt.wanted() || task.job() != record.id() || task.reduce() != reduce) continue;
        progress.set_running(progress.running() + 1);
        begun += attempt.told.progress() / static_cast<float>(planned.tasks[task.index()].running);
      }
    }
  }
  const float done = static_cast<float>(progress.done()) + begun;
  progress.set_fraction(stage.tasks() == 0 ? 1 : done / static_cast<float>(stage.tasks()));
  return progress;
}

class Inquirer {
 public:
  Inquirer(const jobspb::Inquiry& inquiry, const TaskTable& task_table,
           const WorkerTable& worker_table, mvcc::Store& store)
      : inquiry_(inquiry),
        task_table_(task_table),
        worker_table_(worker_table),
        records_(store, /*waits=*/true),
        preconditions_(records_, inquiry.caller()) {}

  Result<jobspb::Answer> Answer(const auth::Directory* directory) {
    records_.directory = directory;
    jobspb::Trouble trouble = sees_all() ? jobspb::Trouble() : AdmitToJobs(preconditions_);
    if (!IsTrouble(trouble) && !Fill()) trouble = NoSuchJob();
    if (!records_.failure().ok()) return records_.failure();
    if (IsTrouble(trouble)) {
      *answer_.mutable_trouble() = std::move(trouble);
    } else if (!worker_table_.counting()) {
      answer_.set_slots(worker_table_.Slots());
    }
    return std::move(answer_);
  }

 private:
  bool sees_all() const { return inquiry_.caller().is_operator(); }

  bool Find(uint64_t id) {
    return records_.Find(keys::Job(id), &job_) &&
           (sees_all() ? HasStarted(job_) : MayInspect(preconditions_, job_));
  }

  // False: there is no such job.
  bool Fill() {
    if (inquiry_.has_list()) {
      List();
      return true;
    }
    if (inquiry_.has_token()) {
      jobspb::Job token;
      const std::string key = keys::Token(preconditions_.access_key.account(), inquiry_.token());
      if (records_.Find(key, &token) && Find(token.id())) AddJob();
      return true;
    }
    const std::optional<uint64_t> id = JobOfText(inquiry_.job());
    if (!id || !Find(*id)) return false;
    const bool whole_id = inquiry_.job().starts_with("job_");
    if (whole_id && inquiry_.job() != JobIdText(*id, job_.submitted())) return false;
    AddJob();
    if (inquiry_.has_tasks()) AddTasks(inquiry_.tasks());
    if (inquiry_.has_log()) AddLog(inquiry_.log());
    return true;
  }

  void List() {
    const std::string& account = preconditions_.access_key.account();
    std::vector<uint64_t> ids;
    for (const auto& [id, job] : task_table_.ended()) {
      if (sees_all() || job.account == account) ids.push_back(id);
    }
    ids.erase(ids.begin(), ids.end() - static_cast<ptrdiff_t>(std::min(ids.size(), kListedAtOnce)));
    for (const auto& [id, job] : task_table_.live()) {
      if (sees_all() || job.record.account() == account) ids.push_back(id);
    }
    std::ranges::sort(ids, std::greater());
    for (const uint64_t id : ids) {
      if (Find(id)) *answer_.add_jobs() = InfoOf(job_, task_table_, worker_table_);
    }
  }

  void AddJob() {
    jobspb::JobInfo& info = *answer_.add_jobs() = InfoOf(job_, task_table_, worker_table_);
    if (job_.has_trouble()) *info.mutable_trouble() = job_.trouble();
    *info.mutable_warnings() = job_.warnings();
    *info.mutable_counters() = job_.maps().counters();
    AddCounters(job_.reduces().counters(), info.mutable_counters());
  }

  jobspb::Task NthTask(uint32_t n) {
    const bool reduce = n >= job_.splits();
    jobspb::Task task;
    records_.Find(keys::Task(job_.id(), reduce, reduce ? n - job_.splits() : n), &task);
    return task;
  }

  void AddTasks(const jobspb::Inquiry::Tasks& wanted) {
    using Try = jobspb::TaskInfo::Try;
    const uint32_t maps = job_.splits();
    const uint32_t first = std::min(wanted.first(), maps + job_.reduces().tasks());
    const uint32_t end = std::min(first + std::min<uint32_t>(wanted.limit(), kListedAtOnce),
                                  maps + job_.reduces().tasks());
    for (uint32_t n = first; n < end; ++n) {
      const jobspb::Task task = NthTask(n);
      jobspb::TaskInfo& info = *answer_.add_tasks();
      info.set_reduce(n >= maps);
      info.set_index(n >= maps ? n - maps : n);
      info.set_state(StateOf(job_, n >= maps, task));
      for (const jobspb::Task::Ended& ended : task.history()) {
        Try& attempt = *info.add_attempts();
        attempt.set_id(ended.id());
        attempt.set_number(ended.number());
        attempt.set_state(ended.how() == jobspb::Task::Ended::SUCCEEDED ? Try::SUCCEEDED
                          : ended.how() == jobspb::Task::Ended::FAILED  ? Try::FAILED
                                                                        : Try::SET_BACK);
        attempt.set_worker(ended.worker());
        attempt.set_millis(ended.millis());
        attempt.set_log_bytes(ended.log_data().size() + ended.log_list().bytes());
      }
    }
    for (const auto& [session, worker] : worker_table_.workers()) {
      for (const auto& [id, live] : worker.attempts) {
        const uint32_t n = live.task().index() + (live.task().reduce() ? maps : 0);
        if (!live.wanted() || live.task().job() != job_.id() || n < first || n >= end) continue;
        Try& attempt = *answer_.mutable_tasks(static_cast<int>(n - first))->add_attempts();
        attempt.set_id(id);
        attempt.set_number(live.told.attempt().number());
        attempt.set_worker(worker.beat.name());
        attempt.set_millis(live.told.millis());
        attempt.set_progress(live.told.progress());
        attempt.set_status(live.told.status());
      }
    }
  }

  void AddLog(const jobspb::Inquiry::Log& wanted) {
    const jobspb::Task task = NthTask(wanted.task());
    for (const jobspb::Task::Ended& ended : task.history()) {
      if (ended.id() != wanted.attempt()) continue;
      *answer_.mutable_log() = ContentOf(ended.log_data(), ended.log_list());
    }
  }

  const jobspb::Inquiry& inquiry_;
  const TaskTable& task_table_;
  const WorkerTable& worker_table_;
  objects::CatalogRecords records_;
  objects::Preconditions preconditions_;
  jobspb::Job job_;
  jobspb::Answer answer_;
};

}  // namespace

jobspb::JobInfo InfoOf(const jobspb::Job& record, const TaskTable& task_table,
                       const WorkerTable& worker_table) {
  jobspb::JobInfo info;
  info.set_id(JobIdText(record.id(), record.submitted()));
  info.set_name(record.name());
  info.set_state(record.state());
  info.set_output(OutputOf(record));
  info.set_submitted(record.submitted());
  info.set_ended(record.ended());
  info.set_account(record.account());
  if (const auto live = task_table.live().find(record.id()); live != task_table.live().end())
    info.set_waits_for(live->second.waits_for);
  *info.mutable_maps() = ProgressOf(record, false, task_table, worker_table);
  *info.mutable_reduces() = ProgressOf(record, true, task_table, worker_table);
  return info;
}

Result<jobspb::Answer> AnswerInquiry(const jobspb::Inquiry& inquiry, const TaskTable& task_table,
                                     const WorkerTable& worker_table, mvcc::Store& store,
                                     const auth::Directory* directory) {
  return Inquirer(inquiry, task_table, worker_table, store).Answer(directory);
}

}  // namespace cairn::jobs
