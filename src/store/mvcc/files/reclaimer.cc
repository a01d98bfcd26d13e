#include "src/store/mvcc/files/reclaimer.h"

#include <algorithm>
#include <utility>

#include "src/base/log.h"

namespace cairn::mvcc {
namespace {

// All versions are merged when there are this many times as many as needed. So a merge moves at
// most one version for each one that it removes.
constexpr uint64_t kMostTimes = 2;
constexpr env::Duration kRetryAfter = env::seconds(60);

}  // namespace

Reclaimer::Reclaimer(env::Executor& executor, SortedFiles& files, Observer observer)
    : executor_(executor),
      files_(files),
      observer_(std::move(observer)),
      worker_(executor.NewWorker("reclaim", env::Priority::kOrdinary)) {}

Reclaimer::~Reclaimer() {
  executor_.Cancel(retry_);
  files_.StopReclaiming();
}

void Reclaimer::DropHiddenBelow(int64_t bound, Extent extent) {
  if (bound <= bound_) return;
  bound_ = bound;
  extent_ = extent;
  files_.DropHiddenBelow(bound);
  Start();
}

void Reclaimer::Remove(int64_t revision) {
  wanted_revision_ = std::max(wanted_revision_, revision);
  files_.SetMergesAwaited(removed_revision_ < wanted_revision_);
  if (bound_ >= revision && removed_revision_ < revision) Start();
}

void Reclaimer::Start() {
  if (running_) {
    again_ = true;
    return;
  }
  if (retry_ != env::TimerId()) return;
  running_ = true;
  again_ = false;
  // Needed are the newest version of each key at the bound, and all later versions. This counts one
  // for each later revision. A transaction may have changed more keys, but only a merge can tell.
  const int64_t needed = extent_.keys + extent_.revision - bound_;
  job_ = {.bound = bound_,
          .revision = extent_.revision,
          .most = bound_ < many_until_ ? UINT64_MAX : kMostTimes * static_cast<uint64_t>(needed),
          .remove = bound_ >= wanted_revision_ && removed_revision_ < wanted_revision_};
  worker_->Run([this] { result_ = Work(&job_); }, [this] { OnDone(); });
}

Status Reclaimer::Work(Job* job) {
  if (Status s = files_.Reclaim(); !s.ok()) return s;
  Result<uint64_t> versions = files_.CountVersions();
  if (!versions.ok()) return versions.status();
  if (!job->remove && *versions <= job->most) return OkStatus();
  if (Status s = files_.RemoveHidden(); !s.ok()) return s;
  versions = files_.CountVersions();
  if (!versions.ok()) return versions.status();
  job->merged = true;
  job->in_vain = *versions > job->most;
  return OkStatus();
}

void Reclaimer::OnDone() {
  running_ = false;
  if (result_.code() == StatusCode::kDataLoss) return observer_(result_);
  if (!result_.ok()) {
    log::Warn("could not free the disk space of compacted versions; will try again",
              {{"error", result_}});
    retry_ = executor_.Schedule(executor_.Now() + kRetryAfter, [this] {
      retry_ = {};
      Start();
    });
    return;
  }
  if (job_.in_vain) many_until_ = job_.revision;
  const bool moved = job_.merged && job_.bound > removed_revision_;
  if (moved) removed_revision_ = job_.bound;
  files_.SetMergesAwaited(removed_revision_ < wanted_revision_);
  if (again_) Start();
  if (moved) observer_(OkStatus());
}

}  // namespace cairn::mvcc
