#include "src/services/jobs/records/preparing.h"

#include <algorithm>
#include <string>
#include <utility>
#include <vector>

#include "src/objects/catalog/limits.h"
#include "src/services/jobs/records/limits.h"
#include "src/services/jobs/records/records.h"
#include "src/services/jobs/records/rights.h"

namespace cairn::jobs {
namespace {

bool IsWellFormedStage(const jobspb::Stage& stage, uint32_t max_tasks) {
  return stage.tasks() <= max_tasks && stage.max_attempts() > 0 &&
         stage.max_failed_percent() <= 100;
}

bool IsWellFormedJob(const jobspb::Job& job) {
  return !job.token().empty() && job.token().size() <= kMaxLabelBytes &&
         job.name().size() <= kMaxLabelBytes && job.max_machine_failures() > 0 &&
         job.prefix().size() + kMaxPartNameBytes <= objects::kMaxKeyBytes &&
         (job.prefix().empty() || job.prefix().ends_with('/')) &&
         IsWellFormedStage(job.maps(), kMaxJobMaps) &&
         IsWellFormedStage(job.reduces(), kMaxJobReduces);
}

void CopySettings(const jobspb::Stage& from, jobspb::Stage* to) {
  to->set_tasks(from.tasks());
  to->set_max_attempts(from.max_attempts());
  to->set_max_failed_percent(from.max_failed_percent());
  to->set_speculative(from.speculative());
}

class PreparingStep {
 public:
  PreparingStep(JobEntry& entry, const jobspb::Prepare& step, bool full)
      : entry_(entry), step_(step), full_(full), preconditions_(entry.records, step.caller()) {}

  jobspb::Reply Do() {
    Trouble trouble = AdmitToJobs(preconditions_);
    if (!IsTrouble(trouble)) trouble = step_.has_begin() ? Begin(step_.begin()) : Resume();
    if (!IsTrouble(trouble) && job_.state() == jobspb::Job::PREPARING) {
      trouble = Extend();
      if (IsTrouble(trouble)) entry_.EndJob(jobspb::Job::ABANDONED, {}, &job_);
      entry_.SaveJob(job_);
    }
    jobspb::Reply reply;
    if (IsTrouble(trouble)) {
      *reply.mutable_trouble() = std::move(trouble);
      return reply;
    }
    reply.set_job(job_.id());
    reply.set_submitted(job_.submitted());
    reply.set_started(job_.state() != jobspb::Job::PREPARING);
    reply.set_files(job_.files());
    reply.set_splits(job_.splits());
    return reply;
  }

 private:
  using Trouble = jobspb::Trouble;

  static Trouble Inconsistent() {
    return TroubleOf(Trouble::INVALID, "the steps that prepare the job do not fit together");
  }

  Trouble Resume() {
    if (entry_.FindJob(step_.job(), &job_) &&
        job_.account() == preconditions_.access_key.account() &&
        job_.state() != jobspb::Job::ABANDONED) {
      return {};
    }
    return TroubleOf(Trouble::CHANGED, "the preparation of the job was interrupted");
  }

  Trouble Begin(const jobspb::Job& wanted) {
    const std::string token_key = keys::Token(preconditions_.access_key.account(), wanted.token());
    jobspb::Job token;
    if (entry_.records.Find(token_key, &token) && entry_.FindJob(token.id(), &job_)) {
      if (MaySee(preconditions_, job_)) return {};
      // Its gateway has perhaps died, and this one may have found other inputs.
      AbandonJob(entry_, token.id());
      job_.Clear();
    }
    job_.set_name(wanted.name());
    job_.set_token(wanted.token());
    *job_.mutable_caller() = step_.caller();
    job_.set_account(preconditions_.access_key.account());
    job_.set_user_id(preconditions_.access_key.user_id());
    job_.set_bucket(wanted.bucket());
    job_.set_prefix(wanted.prefix());
    job_.set_submitted(entry_.now);
    job_.set_max_machine_failures(wanted.max_machine_failures());
    CopySettings(wanted.maps(), job_.mutable_maps());
    CopySettings(wanted.reduces(), job_.mutable_reduces());
    Trouble trouble = CheckOutput(preconditions_, entry_.records, entry_.store, job_);
    if (!IsTrouble(trouble)) trouble = TakeRoom();
    if (IsTrouble(trouble)) return trouble;
    token.set_id(job_.id());
    entry_.records.Put(token_key, token);
    return {};
  }

  // Gives the job its number.
  Trouble TakeRoom() {
    if (full_) return TroubleOf(Trouble::BUSY, "the store `files` is full; see `cairn status`");
    jobspb::State live;
    entry_.records.Find(keys::kState, &live);
    live.set_jobs(live.jobs() + 1);
    live.set_tasks(live.tasks() + job_.maps().tasks() + job_.reduces().tasks());
    if (live.jobs() > kMaxLiveJobs || live.tasks() > kMaxLiveTasks) {
      return TroubleOf(Trouble::BUSY, "the cluster takes " + std::to_string(kMaxLiveJobs) +
                                          " jobs and " + std::to_string(kMaxLiveTasks) +
                                          " tasks at a time; wait for a job to end");
    }
    live.set_last_job(live.last_job() + 1);
    entry_.records.Put(keys::kState, live);
    job_.set_id(live.last_job());
    return {};
  }

  Trouble Extend() {
    if (step_.first_file() > job_.files() || step_.first_split() > job_.splits()) {
      return Inconsistent();
    }
    const uint32_t files = step_.first_file() + static_cast<uint32_t>(step_.sources_size());
    const uint32_t splits = step_.first_split() + static_cast<uint32_t>(step_.splits_size());
    if (files > kMaxJobFiles || splits > job_.maps().tasks()) return Inconsistent();
    while (job_.files() < files) {
      if (budget_ == 0) return {};
      const auto& source = step_.sources(static_cast<int>(job_.files() - step_.first_file()));
      Trouble trouble = source.has_bundle() ? TakeBundle(source) : Freeze(source);
      if (IsTrouble(trouble)) return trouble;
    }
    jobspb::Task task;
    for (; job_.splits() < splits; job_.set_splits(job_.splits() + 1)) {
      *task.mutable_split() = step_.splits(static_cast<int>(job_.splits() - step_.first_split()));
      if (uint64_t{task.split().file()} + task.split().more_files() >= job_.files())
        return Inconsistent();
      entry_.records.Put(keys::Task(job_.id(), false, job_.splits()), task);
    }
    return step_.has_description() ? Start(step_.description()) : Trouble();
  }

  // Sets the judge's object to the bytes of the source.
  catalogpb::Outcome FindSource(const jobspb::Prepare::Source& source) {
    const catalogpb::Outcome outcome =
        preconditions_.Enter(source.bucket(), source.key(), catalogpb::Action::GetObject);
    if (outcome != catalogpb::OK) return outcome;
    const bool same = preconditions_.FindObject(source.key()) &&
                      preconditions_.object.object().id() == source.object();
    return same ? catalogpb::OK : catalogpb::CHANGED;
  }

  // Until now the gateway's session has held its bytes, so an interrupted submission leaves none.
  Trouble TakeBundle(const jobspb::Prepare::Source& source) {
    const std::string key = keys::File(job_.id(), job_.files());
    jobspb::File file;
    if (entry_.records.Find(key, &file)) return Inconsistent();
    const std::vector<objects::Slice> slices = SlicesOfBody(source.bundle());
    if (!entry_.ledger.MayName(objects::SessionId(source.session()), slices).ok()) {
      return TroubleOf(Trouble::UNAVAILABLE, "the gateway has lost the shipped files");
    }
    file.set_data(source.bundle().data());
    entry_.ledger.Add(slices, file.mutable_list());
    file.set_size(file.data().size() + file.list().bytes());
    entry_.records.Put(key, file);
    budget_ -= std::min(budget_, 1 + slices.size());
    job_.set_files(job_.files() + 1);
    return {};
  }

  // Goes on with the job's next file, as far as the budget allows.
  Trouble Freeze(const jobspb::Prepare::Source& source) {
    const std::string path = PathOf(source.bucket(), source.key());
    if (const catalogpb::Outcome outcome = FindSource(source); outcome != catalogpb::OK) {
      return TroubleOfReading(outcome, path);
    }
    const std::string key = keys::File(job_.id(), job_.files());
    jobspb::File file;
    if (!entry_.records.Find(key, &file)) {
      file.set_path(path);
      file.set_size(source.size());
      file.set_data(preconditions_.object.data().substr(0, source.size()));
    }
    const uint64_t listed = file.size() - file.data().size();
    const objects::ListRange rest{file.list().bytes(), listed - file.list().bytes()};
    const uint32_t slices = file.list().count();
    const Result<uint64_t> copied =
        entry_.ledger.Copy(preconditions_.object.list(), rest, budget_, file.mutable_list());
    if (!copied.ok()) return TroubleOfReading(catalogpb::CHANGED, path);
    entry_.records.Put(key, file);
    budget_ -= std::min<size_t>(budget_, 1 + file.list().count() - slices);
    if (*copied == rest.length) job_.set_files(job_.files() + 1);
    return {};
  }

  Trouble Start(const jobspb::Description& description) {
    const bool fits = std::ranges::all_of(description.shipped(), [this](const auto& shipped) {
      return shipped.length() == 0 || shipped.file() < job_.files();
    });
    if (!fits || job_.splits() != job_.maps().tasks()) return Inconsistent();
    entry_.records.Put(keys::Description(job_.id()), description);
    job_.set_state(jobspb::Job::RUNNING);
    return {};
  }

  JobEntry& entry_;
  const jobspb::Prepare& step_;
  const bool full_;
  objects::Preconditions preconditions_;
  jobspb::Job job_;
  size_t budget_ = objects::kSlicesAtOnce;  // for slices and files
};

}  // namespace

bool IsWellFormedStep(const jobspb::Prepare& step) {
  for (const jobspb::Prepare::Source& source : step.sources()) {
    if (!IsPlainBody(source.bundle()) || source.bundle().slices_size() > kMaxReportSlices)
      return false;
  }
  return (!step.has_begin() || IsWellFormedJob(step.begin())) &&
         step.sources_size() <= kMaxStepSources && step.splits_size() <= kMaxStepSplits &&
         step.description().shipped_size() <= kMaxShippedFiles &&
         step.description().ByteSizeLong() <= kMaxDescriptionBytes;
}

jobspb::Reply PrepareJob(JobEntry& entry, const jobspb::Prepare& step, bool full) {
  return PreparingStep(entry, step, full).Do();
}

void AbandonJob(JobEntry& entry, uint64_t id) {
  jobspb::Job job;
  if (!entry.FindJob(id, &job) || job.state() != jobspb::Job::PREPARING) return;
  entry.EndJob(jobspb::Job::ABANDONED, {}, &job);
  entry.SaveJob(job);
}

}  // namespace cairn::jobs
