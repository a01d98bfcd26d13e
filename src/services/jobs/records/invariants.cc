#include "src/services/jobs/records/invariants.h"

#include "src/base/ordered_key.h"
#include "src/services/jobs/records/records.h"

namespace cairn::jobs {
namespace {

// A task's record keeps the heads of its parts after they have become objects, or were swept.
bool OwnsItsParts(const jobspb::Job& job, bool reduce, uint32_t index) {
  const uint32_t step = job.files() + 1 + (reduce ? job.splits() : 0) + index;
  return job.state() != jobspb::Job::SUCCEEDED && job.swept() <= step;
}

// Returns the number of its records.
size_t AuditStage(mvcc::Audit& audit, const jobspb::Job& job, bool reduce,
                  objects::OwnedLists* lists) {
  const jobspb::Stage& stage = StageOf(job, reduce);
  const std::string prefix = OrderedKey(reduce ? "Jr" : "Jm", job.id());
  uint32_t records = 0, done = 0, given_up = 0, outputs = 0;
  for (const auto& [key, record] : audit.Under(prefix)) {
    const auto& task = record.As<jobspb::Task>();
    const auto index = NumberInKey<uint32_t>(key, prefix.size());
    audit.Require(index < stage.tasks(), "a stage has only the planned tasks", key);
    ++records;
    for (const auto& ended : task.history()) lists->push_back(&ended.log_list());
    if (OwnsItsParts(job, reduce, index)) {
      for (const auto& part : task.parts()) lists->push_back(&part.list());
    }
    // A lost map stays in the sums until it has run again.
    const jobspb::Task::State state = StateOf(job, reduce, task);
    if (state == jobspb::Task::OPEN) continue;
    ++done;
    if (state == jobspb::Task::GIVEN_UP) ++given_up;
    outputs += static_cast<uint32_t>(task.parts_size());
  }
  // The tasks of an ended job are forgotten step by step.
  audit.Require(HasEnded(job) || (stage.done() == done && stage.given_up() == given_up &&
                                  stage.outputs() == outputs),
                "a stage counts the result of each task once", prefix);
  audit.Require(job.state() != jobspb::Job::SUCCEEDED || stage.done() == stage.tasks(),
                "a job succeeds only after all its tasks", prefix);
  return records;
}

void AuditProgress(mvcc::Audit& audit, const std::string& key, const jobspb::Job& before) {
  const mvcc::Audit::Record* record = audit.Find(key);
  if (record == nullptr) {
    audit.Require(HasEnded(before), "only an ended job is forgotten", key);
    return;
  }
  const auto& job = record->As<jobspb::Job>();
  audit.Require(HasEnded(before) ? job.state() == before.state() : job.state() >= before.state(),
                "a job never goes back, and ends once", key);
  audit.Require(job.swept() >= before.swept(), "nothing is swept twice", key);
}

}  // namespace

void CheckInvariants(mvcc::Audit& audit, objects::OwnedLists* lists) {
  const mvcc::Audit::Record* saved = audit.Find(keys::kState);
  const auto& state =
      saved != nullptr ? saved->As<jobspb::State>() : jobspb::State::default_instance();
  audit.RequireNoFall(state.last_job(), "the number of the last job never falls");
  for (const auto& [key, before] : audit.Changed("Jj")) {
    if (before) AuditProgress(audit, key, before->As<jobspb::Job>());
  }
  uint64_t live_jobs = 0, live_tasks = 0, records = 0;
  for (const auto& [key, record] : audit.Under("Jj")) {
    const auto& job = record.As<jobspb::Job>();
    for (const bool reduce : {false, true}) records += AuditStage(audit, job, reduce, lists);
    if (HasEnded(job)) continue;
    ++live_jobs;
    live_tasks += job.maps().tasks() + job.reduces().tasks();
    audit.Require(job.state() != jobspb::Job::RUNNING || (job.splits() == job.maps().tasks() &&
                                                          audit.Has(keys::Description(job.id()))),
                  "a running job has its splits and its description", key);
  }
  audit.Require(state.jobs() == live_jobs && state.tasks() == live_tasks,
                "exactly the live jobs count towards the limits");
  audit.Require(records == audit.Under("Jm").size() + audit.Under("Jr").size(),
                "each task has a job");
  for (const auto& [key, file] : audit.Under("Jf")) {
    audit.Require(audit.Has(keys::Job(NumberInKey(key, 2))), "each file has a job", key);
    lists->push_back(&file.As<jobspb::File>().list());
  }
}

}  // namespace cairn::jobs
