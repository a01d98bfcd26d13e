#include "src/services/jobs/records/ending.h"

#include <algorithm>
#include <optional>
#include <string>
#include <utility>

#include "src/objects/catalog/events.h"
#include "src/objects/catalog/keys.h"
#include "src/objects/catalog/versions.h"
#include "src/services/jobs/records/records.h"
#include "src/services/jobs/records/rights.h"

namespace cairn::jobs {
namespace {

constexpr uint32_t kSweptAtOnce = 128;
constexpr char kMd5OfNothing[] = "d41d8cd98f00b204e9800998ecf8427e";

// The maps count first.
std::string KeyOfNthTask(const jobspb::Job& job, uint32_t n) {
  const bool reduce = n >= job.splits();
  return keys::Task(job.id(), reduce, reduce ? n - job.splits() : n);
}

class Publisher final : public apply::LongWork {
 public:
  Publisher(JobEntry& entry, uint64_t id) : entry_(entry) {
    if (!entry_.FindJob(id, &job_) || job_.state() != jobspb::Job::RUNNING || !IsComplete(job_)) {
      return;
    }
    objects::Preconditions preconditions(entry_.records, job_.caller());
    jobspb::Trouble trouble = CheckOutput(preconditions, entry_.records, entry_.store, job_);
    if (IsTrouble(trouble)) {
      entry_.EndJob(jobspb::Job::FAILED, std::move(trouble), &job_);
      entry_.SaveJob(job_);
      return;
    }
    bucket_ = std::move(preconditions.bucket);
    next_ = job_.maps().outputs() == 0 ? job_.splits() : 0;
  }

  replica::StateMachine::Reply Go(apply::Context& context) override {
    if (bucket_) {
      const uint32_t tasks = job_.splits() + job_.reduces().tasks();
      // A task takes two reads and a write.
      for (size_t n = 0; n <= context.slice_keys / 3 && next_ < tasks; ++n, ++next_) {
        jobspb::Task task;
        entry_.records.Find(KeyOfNthTask(job_, next_), &task);
        for (jobspb::Task::Part& part : *task.mutable_parts()) AddObject(part);
      }
      if (next_ < tasks) return std::nullopt;
      jobspb::Task::Part success;
      success.set_name("_SUCCESS");
      success.set_etag(kMd5OfNothing);
      AddObject(success);
      entry_.records.SaveBucket(*bucket_);
      entry_.EndJob(jobspb::Job::SUCCEEDED, {}, &job_);
      entry_.SaveJob(job_);
    }
    entry_.Finish();
    return std::string();
  }

 private:
  // The job's success alone says that the list has a new owner, so the task's record stays as it is.
  void AddObject(jobspb::Task::Part& part) {
    const std::string key = job_.prefix() + part.name();
    catalogpb::ObjectRecord record;
    // Only a faulty worker gives a name twice.
    if (entry_.records.Find(objects::catalog_keys::Object(bucket_->id(), key), &record)) {
      return entry_.ledger.Drop(part.list());
    }
    record.mutable_object()->set_id(entry_.records.NewId());
    record.mutable_object()->set_etag(part.etag());
    record.mutable_data()->swap(*part.mutable_data());
    record.mutable_list()->Swap(part.mutable_list());
    objects::KeyVersions(entry_.records, entry_.ledger, *bucket_, key, entry_.now)
        .Publish(nullptr, record);
    objects::BucketEvents(entry_.records, *bucket_, job_.caller())
        .Add(catalogpb::Event::PUT, key, record, entry_.now);
  }

  JobEntry& entry_;
  jobspb::Job job_;
  std::optional<catalogpb::Bucket> bucket_;  // set if the job is published
  uint32_t next_ = 0;                        // task
};

}  // namespace

std::unique_ptr<apply::LongWork> Publish(JobEntry& entry, uint64_t id) {
  return std::make_unique<Publisher>(entry, id);
}

jobspb::Trouble KillJob(JobEntry& entry, const jobspb::Command::Kill& kill) {
  objects::Preconditions preconditions(entry.records, kill.caller());
  const bool by_operator = kill.caller().is_operator();
  if (jobspb::Trouble trouble = AdmitToJobs(preconditions); IsTrouble(trouble) && !by_operator)
    return trouble;
  jobspb::Job job;
  if (!entry.FindJob(kill.job(), &job) ||
      !(by_operator ? HasStarted(job) : MaySee(preconditions, job)))
    return NoSuchJob();
  if (preconditions.access_key.read_only()) {
    return TroubleOf(jobspb::Trouble::DENIED, "the access key may only read; see `cairn key ls`");
  }
  if (HasEnded(job)) return {};
  const char* why = by_operator ? "the job was killed by the operator" : "the job was killed";
  entry.EndJob(jobspb::Job::KILLED, TroubleOf(jobspb::Trouble::KILLED, why), &job);
  entry.SaveJob(job);
  return {};
}

// `swept` only rises, so each list is dropped once.
void CleanJob(JobEntry& entry, uint64_t id) {
  jobspb::Job job;
  if (!entry.FindJob(id, &job) || !HasEnded(job) || job.swept() >= StepsToClean(job)) return;
  const uint32_t end = std::min(job.swept() + kSweptAtOnce, StepsToClean(job));
  if (job.swept() == 0) entry.records.Delete(keys::Description(id));
  jobspb::File file;
  jobspb::Task task;
  for (uint32_t step = job.swept(); step < end; ++step) {
    if (step > job.files()) {
      if (entry.records.Find(KeyOfNthTask(job, step - job.files() - 1), &task)) {
        entry.DropParts(&task);
      }
    } else if (entry.records.Find(keys::File(id, step), &file)) {
      entry.ledger.Drop(file.list(), /*copied=*/!file.path().empty());
      entry.records.Delete(keys::File(id, step));
    }
  }
  job.set_swept(end);
  entry.SaveJob(job);
}

void ForgetJob(JobEntry& entry, uint64_t id) {
  jobspb::Job job;
  if (!entry.FindJob(id, &job) || !HasEnded(job) || job.swept() < StepsToClean(job)) return;
  const uint32_t tasks = job.splits() + job.reduces().tasks();
  const uint32_t begin = job.swept() - StepsToClean(job);
  const uint32_t end = std::min(begin + kSweptAtOnce, tasks);
  jobspb::Task task;
  for (uint32_t n = begin; n < end; ++n) {
    const std::string key = KeyOfNthTask(job, n);
    if (!entry.records.Find(key, &task)) continue;
    for (const jobspb::Task::Ended& ended : task.history()) entry.ledger.Drop(ended.log_list());
    entry.records.Delete(key);
  }
  job.set_swept(StepsToClean(job) + end);
  if (end < tasks) return entry.SaveJob(job);
  const std::string token_key = keys::Token(job.account(), job.token());
  jobspb::Job token;
  if (entry.records.Find(token_key, &token) && token.id() == id) entry.records.Delete(token_key);
  entry.DeleteJob(id);
}

}  // namespace cairn::jobs
