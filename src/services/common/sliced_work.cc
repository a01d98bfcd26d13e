#include "src/services/common/sliced_work.h"

#include <algorithm>
#include <utility>

namespace cairn::frontend {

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
  if (waiting_.empty() || closed_ || std::exchange(asked_, true)) return;
  asked_at_ = executor_.NowExact();
  executor_.Post([self = weak_from_this()] {
    if (const std::shared_ptr<SliceQueue> queue = self.lock()) queue->RunNext();
  });
}

void SliceQueue::RunNext() {
  if (waiting_.empty() || closed_) {
    asked_ = false;
    return;
  }
  const env::Time begin = executor_.NowExact();
  const uint64_t demand = demand_();
  if (demand != seen_demand_ && begin < rest_until_) {
    rest_timer_ = executor_.Schedule(rest_until_, [this] { RunNext(); });
    return;
  }
  const bool late = demand != seen_demand_ && begin - std::max(rest_until_, asked_at_) > kLate;
  rest_ = late ? std::min(2 * rest_, kMostRest) : std::max(rest_ * 3 / 4, kLeastRest);
  asked_ = false;
  seen_demand_ = demand;
  SlicedWork* work = waiting_.front();
  waiting_.pop_front();
  work->waits_ = false;
  if (work->RunSlice()) work->Continue();
  const env::Time end = executor_.NowExact();
  rest_until_ = end + rest_ * (end - begin);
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
