#include "src/services/jobs/records/entry.h"

#include <algorithm>
#include <utility>

#include "src/objects/catalog/limits.h"
#include "src/objects/ledger/slices.h"
#include "src/services/jobs/records/records.h"

namespace cairn::jobs {

bool IsPlainBody(const catalogpb::Body& body) {
  return body.data().size() <= objects::kMaxInlineBytes && !body.has_draft() &&
         body.shared().empty();
}

std::vector<objects::Slice> SlicesOfBody(const catalogpb::Body& body) {
  std::vector<objects::Slice> slices;
  slices.reserve(body.slices().size());
  for (const objects::pb::Slice& slice : body.slices()) slices.push_back(objects::SliceOf(slice));
  return slices;
}

JobEntry::JobEntry(apply::Context& context, objects::Ledger& of_store, int64_t time,
                   std::vector<RecordChange>& changes)
    : store(context.store()),
      records(context.store(), context.txn(), context.stats.operations),
      ledger(of_store),
      now(time),
      context_(context),
      changes_(changes) {
  ledger.Begin(context.txn());
}

bool JobEntry::FindJob(uint64_t id, jobspb::Job* job) { return records.Find(keys::Job(id), job); }

void JobEntry::SaveJob(const jobspb::Job& job) {
  records.Put(keys::Job(job.id()), job);
  changes_.push_back({.job = job.id()});
}

void JobEntry::DeleteJob(uint64_t id) {
  records.Delete(keys::Job(id));
  changes_.push_back({.job = id});
}

jobspb::Task JobEntry::FindTask(uint64_t job, bool reduce, uint32_t index) {
  jobspb::Task task;
  records.Find(keys::Task(job, reduce, index), &task);
  return task;
}

void JobEntry::SaveTask(const jobspb::TaskId& id, const jobspb::Task& task) {
  records.Put(keys::Task(id.job(), id.reduce(), id.index()), task);
  changes_.push_back(
      {id.job(), id.reduce() ? RecordChange::kReduce : RecordChange::kMap, id.index()});
}

void JobEntry::EndJob(jobspb::Job::State state, jobspb::Trouble trouble, jobspb::Job* job) {
  if (HasEnded(*job)) return;
  job->set_state(state);
  // A worker's clock may be far behind, and the job would be forgotten before its user sees why.
  job->set_ended(std::max(now, job->submitted()));
  if (IsTrouble(trouble)) *job->mutable_trouble() = std::move(trouble);
  jobspb::State live;
  records.Find(keys::kState, &live);
  live.set_jobs(live.jobs() - 1);
  live.set_tasks(live.tasks() - job->maps().tasks() - job->reduces().tasks());
  records.Put(keys::kState, live);
}

void JobEntry::DropParts(jobspb::Task* task) {
  for (const jobspb::Task::Part& part : task->parts()) ledger.Drop(part.list());
  task->clear_parts();
}

void JobEntry::Finish() {
  records.Note(ledger.End());
  context_.store_failure = records.End();
}

}  // namespace cairn::jobs
