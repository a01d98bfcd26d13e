#include "src/services/frontend/sliced_work.h"

#include <algorithm>
#include <utility>

namespace cairn::frontend {
namespace {

// On a busy loop, other work gets this many times as long as the slices.
constexpr int kOthersShare = 4;

}  // namespace

void SliceQueue::Begin(SlicedWork* work) {
  if (executor_.Now() != turn_) {
    turn_ = executor_.Now();
    first_slices_ = env::Duration(0);
  }
  if (closed_ || first_slices_ >= kFirstSlices) return work->Continue();
  const env::Time begin = executor_.NowExact();
  if (work->RunSlice()) work->Continue();
  first_slices_ += executor_.NowExact() - begin;
}

void SliceQueue::Add(SlicedWork* work) {
  waiting_.push_back(work);
  Ask();
}

void SliceQueue::Ask() {
  if (waiting_.empty() || closed_ || asked_at_) return;
  asked_at_ = executor_.NowExact();
  RunInLaterTurn(2);
}

void SliceQueue::RunInLaterTurn(int turns) {
  executor_.Post([self = weak_from_this(), turns] {
    const std::shared_ptr<SliceQueue> queue = self.lock();
    if (queue != nullptr) turns > 1 ? queue->RunInLaterTurn(turns - 1) : queue->RunSlices();
  });
}

void SliceQueue::RunSlices() {
  const env::Time begin = executor_.NowExact();
  const env::Duration share = std::clamp((begin - *asked_at_) / kOthersShare, kSlice, kLongestRun);
  for (env::Duration used{0}; !waiting_.empty() && !closed_;) {
    SlicedWork* work = waiting_.front();
    waiting_.pop_front();
    work->waits_ = false;
    if (work->RunSlice()) work->Continue();
    const env::Duration before = std::exchange(used, executor_.NowExact() - begin);
    // In a simulation the clock may stand still.
    if (used == before || used + kSlice / 2 > share) break;
  }
  asked_at_.reset();
  Ask();
}

SlicedWork::~SlicedWork() {
  if (waits_) std::erase(queue_->waiting_, this);
}

void SlicedWork::Continue() {
  if (std::exchange(waits_, true)) return;
  queue_->Add(this);
}

}  // namespace cairn::frontend
