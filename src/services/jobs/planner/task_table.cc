#include "src/services/jobs/planner/task_table.h"

#include <algorithm>

#include "src/objects/ledger/ledger.h"
#include "src/services/jobs/records/calls.h"
#include "src/services/jobs/records/records.h"
#include "src/services/jobs/spec/spec.h"

namespace cairn::jobs {
namespace {

// Each takes a few reads, so a turn takes about a millisecond.
constexpr size_t kLoadedInTurn = 128;

// If the properties are invalid, the first attempt says so.
void LoadNeeds(objects::CatalogRecords& records, PlannedJob& job) {
  jobspb::Description description;
  records.Find(keys::Description(job.record.id()), &description);
  const Result<Spec> spec = MakeSpec(PropertiesOf(description.properties()));
  if (!spec.ok()) return;
  for (const bool reduce : {false, true})
    job.stage(reduce).wanted_memory = TaskMemory(*spec, reduce);
}

}  // namespace

void PlannedJob::AddRunning(const jobspb::TaskId& id, int attempts) {
  task(id).running += attempts;
  Requeue(id.reduce(), id.index());
}

void PlannedJob::Requeue(bool reduce, uint32_t index) {
  PlannedStage& of = stage(reduce);
  const PlannedTask& planned = of.tasks[index];
  of.fresh.erase(index);
  of.again.erase(index);
  if (!planned.open() || planned.running > 0) return;
  const bool first = planned.failed_on.empty() && planned.state != jobspb::Task::LOST;
  (first ? of.fresh : of.again).insert(index);
}

void TaskTable::Note(const RecordChange& change) {
  changes_.insert(change);
  if (!caught_up_) last_older_job_ = std::max(last_older_job_, change.job);
}

PlannedJob* TaskTable::Find(uint64_t job) {
  const auto found = live_.find(job);
  return found != live_.end() && found->second.loaded ? &found->second : nullptr;
}

Result<bool> TaskTable::Follow() {
  if (!ready()) {
    if (Status s = LoadJobs(); !s.ok()) return s;
    if (!ready()) return true;
  }
  objects::CatalogRecords records(store_, /*waits=*/true);
  for (; !changes_.empty(); changes_.erase(changes_.begin())) {
    const RecordChange& change = *changes_.begin();
    if (change.kind == RecordChange::kJob) {
      jobspb::Job record;
      const bool found = records.Find(keys::Job(change.job), &record);
      if (!records.failure().ok()) return records.failure();
      found ? SetJob(std::move(record)) : RemoveEnded(change.job);
      continue;
    }
    const bool reduce = change.kind == RecordChange::kReduce;
    const auto job = live_.find(change.job);
    if (job == live_.end() || change.index >= job->second.stage(reduce).tasks.size()) continue;
    const Result<jobspb::Task> task = ReadTask(store_, change.job, reduce, change.index);
    if (!task.ok()) return task.status();
    SetTask(job->second, reduce, change.index, *task);
  }
  // The latest job first, so that a small one need not wait for a large one.
  size_t budget = kLoadedInTurn;
  for (auto job = live_.rbegin(); job != live_.rend() && budget > 0; ++job) {
    const bool loads = !job->second.loaded && job->second.record.state() == jobspb::Job::RUNNING;
    if (loads) LoadTasks(records, job->second, &budget);
  }
  if (!records.failure().ok()) return records.failure();
  return budget == 0;
}

Status TaskTable::LoadJobs() {
  Result<std::vector<jobspb::Job>> jobs = ReadJobs(store_, *next_job_, kLoadedInTurn);
  if (!jobs.ok()) return jobs.status();
  const std::optional<uint64_t> next =
      jobs->size() < kLoadedInTurn ? std::nullopt : std::optional(jobs->back().id() + 1);
  for (jobspb::Job& job : *jobs) SetJob(std::move(job));
  next_job_ = next;
  return OkStatus();
}

void TaskTable::SetJob(jobspb::Job record) {
  const uint64_t id = record.id();
  if (HasEnded(record)) {
    RemoveEnded(id);
    const bool seen = record.state() != jobspb::Job::ABANDONED;
    const EndedJob& job = ended_[id] =
        seen ? EndedJob{record.account(), record.ended()} : EndedJob{};
    by_age_.emplace(job.ended, id);
    if (record.swept() < StepsToClean(record)) unclean_.insert(id);
    return;
  }
  const auto [place, added] = live_.try_emplace(id);
  PlannedJob& job = place->second;
  const bool new_round = added || record.reduce_round() != job.record.reduce_round();
  if (added) job.inherited = !ready();
  record.mutable_maps()->clear_counters();
  record.mutable_reduces()->clear_counters();
  record.clear_warnings();
  job.record = std::move(record);
  job.changed = executor_.Now();
  if (new_round) OpenReduces(job);
}

void TaskTable::RemoveEnded(uint64_t id) {
  live_.erase(id);
  unclean_.erase(id);
  if (const auto job = ended_.extract(id)) by_age_.erase({job.mapped().ended, id});
}

void TaskTable::OpenReduces(PlannedJob& job) {
  job.epoch = executor_.random().Next() | 1;
  PlannedStage& reduces = job.stage(true);
  reduces.open = static_cast<uint32_t>(reduces.tasks.size());
  for (uint32_t index = 0; index < reduces.tasks.size(); ++index) {
    PlannedTask& task = reduces.tasks[index];
    task.state = jobspb::Task::OPEN;
    task.round = job.record.reduce_round();
    task.seconded = false;
    job.Requeue(true, index);
  }
}

void TaskTable::LoadTasks(objects::CatalogRecords& records, PlannedJob& job, size_t* budget) {
  nodes_ = objects::ReadNodes(store_);
  for (const bool reduce : {false, true}) {
    PlannedStage& stage = job.stage(reduce);
    stage.tasks.reserve(StageOf(job.record, reduce).tasks());
    while (stage.tasks.size() < StageOf(job.record, reduce).tasks()) {
      if (*budget == 0) return;
      --*budget;
      const auto index = static_cast<uint32_t>(stage.tasks.size());
      jobspb::Task record;
      records.Find(keys::Task(job.record.id(), reduce, index), &record);
      const bool placed = !reduce && record.state() == jobspb::Task::OPEN;
      const std::vector<std::string> members =
          placed ? MembersWith(records, job.record.id(), record.split())
                 : std::vector<std::string>();
      if (!records.failure().ok()) return;
      for (const std::string& member : members) job.near[member].push_back(index);
      stage.disk_bytes = std::max(stage.disk_bytes, record.split().length());
      stage.tasks.emplace_back();
      ++stage.open;
      SetTask(job, reduce, index, record);
    }
  }
  LoadNeeds(records, job);
  job.loaded = records.failure().ok();
}

void TaskTable::SetTask(PlannedJob& job, bool reduce, uint32_t index, const jobspb::Task& record) {
  PlannedStage& stage = job.stage(reduce);
  PlannedTask& task = stage.tasks[index];
  const jobspb::Task::State state = StateOf(job.record, reduce, record);
  const bool moved = state != task.state || record.attempt() != task.attempt;
  const bool shuffles = !reduce && job.record.reduces().tasks() > 0;
  if (const auto files = job.files_of.find(task.session); shuffles && files != job.files_of.end()) {
    files->second.erase(index);
    if (files->second.empty()) job.files_of.erase(files);
  }
  stage.open -= task.open() ? 1 : 0;
  task.state = state;
  stage.open += task.open() ? 1 : 0;
  if (const uint32_t round = RoundOf(job.record, reduce, record); round != task.round) {
    task.round = round;
    task.seconded = false;
  }
  task.attempt = record.attempt();
  task.session = record.session();
  task.checksum = record.checksum();
  task.address = &*job.texts.insert(record.address()).first;
  NoteHistory(job, record, &task);
  job.Requeue(reduce, index);
  if (!moved) return;
  if (shuffles) job.news.push_back(index);
  if (!reduce && stage.open == 0) job.maps_closed = executor_.Now();
  if (state != jobspb::Task::DONE || record.history().empty()) return;
  if (shuffles) job.files_of[task.session].insert(index);
  // A reduce's wait for the maps says nothing about its speed.
  const uint64_t millis = std::min<uint64_t>(record.history().rbegin()->millis(), UINT32_MAX);
  env::Duration time = env::milliseconds(millis);
  if (reduce && job.loaded) time = std::min(time, executor_.Now() - job.maps_closed);
  stage.time += time;
  ++stage.timed;
}

void TaskTable::NoteHistory(PlannedJob& job, const jobspb::Task& record, PlannedTask* task) {
  task->failed_on.clear();
  for (const jobspb::Task::Ended& ended : record.history()) {
    if (job.loaded) reported_.insert(ended.id());
    task->attempts = std::max(task->attempts, ended.number() % kAttemptsOfTerm + 1);
    task->worker = &*job.texts.insert(ended.worker()).first;
    if (ended.how() != jobspb::Task::Ended::SUCCEEDED) task->failed_on.push_back(task->worker);
  }
}

// Those with a good copy of the split's middle.
std::vector<std::string> TaskTable::MembersWith(objects::CatalogRecords& records, uint64_t job,
                                                const jobspb::Split& split) {
  std::vector<std::string> members;
  jobspb::File file;
  if (!records.Find(keys::File(job, split.file()), &file)) return members;
  const jobspb::Content middle =
      ContentOf(file.data(), file.list(), split.offset() + split.length() / 2, 1);
  if (!middle.has_range()) return members;
  const auto slices = objects::ReadSlices(store_, file.list(), {middle.range().offset(), 1}, 1);
  objects::pb::ExtentRecord extent;
  if (!slices.ok() || slices->empty() ||
      !records.Find(objects::LedgerKey::Extent(slices->front().extent.number).view(), &extent)) {
    return members;
  }
  for (const objects::pb::Copy& copy : extent.copies()) {
    const objects::FoundDisk at = objects::FindDisk(nodes_, copy.disk());
    if (at.up() && copy.state() == objects::pb::Copy::GOOD) members.push_back(at.node->name());
  }
  return members;
}

}  // namespace cairn::jobs
