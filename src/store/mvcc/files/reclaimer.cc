#include "src/store/mvcc/files/reclaimer.h"

#include <algorithm>
#include <utility>

#include "src/base/log.h"

namespace cairn::mvcc {
namespace {

using NextStep = SortedFiles::MergeStep::Next;

// All versions are merged when there are this many times as many as needed. So a merge moves at
// most one version for each one that it removes.
constexpr uint64_t kMostTimes = 2;
constexpr env::Duration kRetryAfter = env::seconds(60), kLaterStep = env::seconds(1);
// For merges that no batch waits for: 64 MiB a second leaves the disk to others.
constexpr env::Duration kRestForEachByte{15};
// However often the store is compacted, garbage estimates read only 1 MB a second on average.
constexpr env::Duration kPauseForEachEstimatedByte = env::microseconds(1);

}  // namespace

Reclaimer::Reclaimer(env::Executor& executor, SortedFiles& files, Observer observer)
    : executor_(executor),
      files_(files),
      observer_(std::move(observer)),
      urgent_worker_(executor.NewWorker("reclaim", env::Priority::kOrdinary)),
      worker_(executor.NewWorker("merge", env::Priority::kBackground)) {}

Reclaimer::~Reclaimer() { files_.StopReclaiming(); }

void Reclaimer::OnFilesChanged() {
  step_due_ = true;
  Start();
}

void Reclaimer::DropHiddenBelow(int64_t bound, Extent extent) {
  if (bound <= bound_) return;
  bound_ = bound;
  extent_ = extent;
  files_.DropHiddenBelow(bound);
  job_due_ = true;
  Start();
}

void Reclaimer::Remove(int64_t revision) {
  wanted_revision_ = std::max(wanted_revision_, revision);
  if (bound_ < revision || removed_revision_ >= revision) return;
  job_due_ = true;
  Start();
}

void Reclaimer::Start() {
  if (running_ || rest_.waiting()) return;
  const bool awaited = removed_revision_ < wanted_revision_;
  const bool new_job = !job_ && std::exchange(job_due_, false);
  if (!std::exchange(step_due_, false) && !new_job) return;
  if (new_job) {
    // Needed are the newest version of each key at the bound, and all later versions. This counts
    // one for each later revision. A transaction may have changed more keys, but only a merge can
    // tell.
    const int64_t needed = extent_.keys + extent_.revision - bound_;
    job_ = {.bound = bound_,
            .revision = extent_.revision,
            .most = bound_ < many_until_ ? UINT64_MAX : kMostTimes * static_cast<uint64_t>(needed),
            .remove = awaited && bound_ >= wanted_revision_};
  }
  running_ = true;
  const bool urgent = new_job || awaited || step_.next == NextStep::kUrgent;
  (urgent ? urgent_worker_ : worker_)->Run([this] { result_ = Work(); }, [this] { OnDone(); });
}

Status Reclaimer::Work() {
  if (job_ && job_->state == Job::State::kNew) {
    if (Status s = Poll(&*job_); !s.ok()) return s;
  }
  const Result<SortedFiles::MergeStep> step = files_.MergeSome();
  if (!step.ok()) return step.status();
  step_ = *step;
  if (!job_ || job_->state != Job::State::kMerging || step_.removing) return OkStatus();
  const Result<uint64_t> versions = files_.CountVersions();
  if (!versions.ok()) return versions.status();
  job_->state = Job::State::kMerged;
  job_->in_vain = *versions > job_->most;
  return OkStatus();
}

Status Reclaimer::Poll(Job* job) {
  const Result<uint64_t> versions = files_.CountVersions();
  if (!versions.ok()) return versions.status();
  const bool merges = job->remove || *versions > job->most;
  if (Status s = merges ? files_.RemoveHidden(job->remove) : OkStatus(); !s.ok()) return s;
  job->state = merges ? Job::State::kMerging : Job::State::kNeedless;
  return OkStatus();
}

void Reclaimer::OnDone() {
  running_ = false;
  if (result_.code() == StatusCode::kDataLoss) return observer_(result_);
  if (!result_.ok()) return OnFailed();
  const int64_t removed = removed_revision_;
  if (job_ && job_->state == Job::State::kMerged) OnMerged(*job_);
  estimate_from_ = std::max(estimate_from_, executor_.Now()) +
                   static_cast<int64_t>(step_.estimate_bytes) * kPauseForEachEstimatedByte;
  if (job_ && job_->state == Job::State::kNeedless) AskForEstimate();
  if (job_ && job_->state != Job::State::kMerging) job_.reset();
  if (step_.next == NextStep::kLater) StartAfter(later_, kLaterStep);
  if (step_.next == NextStep::kNow && step_.background_bytes > 0) {
    StartAfter(rest_, static_cast<int64_t>(step_.background_bytes) * kRestForEachByte);
  }
  step_due_ = step_due_ || step_.next >= NextStep::kNow;
  Start();
  if (removed_revision_ > removed) observer_(OkStatus());
}

// The files go on with a removal that they have begun. If only room is lacking, the small merges
// after each batch may still have enough.
void Reclaimer::OnFailed() {
  if (job_ && job_->state != Job::State::kMerging) {
    job_due_ = job_due_ || job_->state == Job::State::kNew;
    if (job_->state == Job::State::kNeedless) AskForEstimate();
    job_.reset();
  }
  if (executor_.Now() >= quiet_until_) {
    log::Warn("could not merge the store's files, which frees disk space; will try again",
              {{"error", result_}});
    quiet_until_ = executor_.Now() + kRetryAfter;
  }
  StartAfter(result_.code() == StatusCode::kResourceExhausted ? later_ : rest_, kRetryAfter);
}

void Reclaimer::OnMerged(const Job& job) {
  if (job.in_vain) many_until_ = job.revision;
  if (!job.remove && step_.keeps_dead_values) return;
  removed_revision_ = std::max(removed_revision_, job.bound);
}

// The number of versions says nothing of their sizes.
void Reclaimer::AskForEstimate() {
  estimate_.Cancel();
  if (executor_.Now() < estimate_from_) {
    estimate_.At(estimate_from_, [this] {
      AskForEstimate();
      Start();
    });
  } else if (files_.BeginGarbageEstimate()) {
    step_due_ = true;
  }
}

void Reclaimer::StartAfter(env::Timer& timer, env::Duration pause) {
  timer.After(pause, [this] { OnFilesChanged(); });
}

}  // namespace cairn::mvcc
