// SlicedWork: long work of the services. It runs on the loop in slices, and other work continues in
// between. Each member has one queue. It runs one slice a turn, and the waiting jobs take turns.
//
// Small requests must not wait for large ones. While there is other work, each slice is followed by
// a pause of 4 to 64 times its length. The factor doubles when the next slice starts late, because
// the loop is then overloaded or shares its processor with other busy programs. It falls again when
// slices start on time. So all long work together gets between 1/5 and 1/65 of the loop. An idle
// member does not pause.
//
// Most work is finished in its first slice, which need not wait for the queue.
#pragma once

#include <cstdint>
#include <deque>
#include <functional>
#include <memory>
#include <utility>

#include "src/env/executor.h"

namespace cairn::frontend {

class SlicedWork;

class SliceQueue : public std::enable_shared_from_this<SliceQueue> {
 public:
  static constexpr env::Duration kSlice = env::microseconds(200);
  static constexpr int kLeastRest = 4;
  static constexpr int kMostRest = 64;
  static constexpr env::Duration kLate = kSlice / 2;
  // The time for first slices in one turn, the same as for applying entries.
  static constexpr env::Duration kFirstSlices = env::milliseconds(2);

  // `demand` returns a number that changes whenever there is other work: requests arrive or entries
  // are applied. It is not called after Close. The executor must outlive the queue.
  SliceQueue(env::Executor& executor, std::function<uint64_t()> demand)
      : executor_(executor), demand_(std::move(demand)) {}
  SliceQueue(const SliceQueue&) = delete;
  SliceQueue& operator=(const SliceQueue&) = delete;
  ~SliceQueue() { executor_.Cancel(rest_timer_); }

  // No slice runs after this. Call it before destroying what the work uses.
  void Close() { closed_ = true; }

  env::Executor& executor() { return executor_; }
  size_t waiting() const { return waiting_.size(); }

 private:
  friend class SlicedWork;
  void Begin(SlicedWork* work);
  void Add(SlicedWork* work);
  void Ask();
  void RunNext();

  env::Executor& executor_;
  const std::function<uint64_t()> demand_;
  std::deque<SlicedWork*> waiting_;
  bool closed_ = false;
  env::Time asked_at_;
  bool asked_ = false;        // RunNext is scheduled for a later turn or for the end of the pause
  uint64_t seen_demand_ = 0;  // value of `demand` before the last slice
  int rest_ = kMostRest / 4;  // length of the pause, as a multiple of the last slice
  env::Time rest_until_;      // applies only while there is other work
  env::TimerId rest_timer_;
  env::Time turn_;                 // the last turn with a first slice
  env::Duration first_slices_{0};  // time spent on first slices in that turn
};

class SlicedWork {
 public:
  // The queue is shared, because a call may own the work and outlive the service. The work does not
  // run after that.
  explicit SlicedWork(std::shared_ptr<SliceQueue> queue) : queue_(std::move(queue)) {}
  SlicedWork(const SlicedWork&) = delete;
  SlicedWork& operator=(const SlicedWork&) = delete;
  virtual ~SlicedWork();

 protected:
  // Does one slice of the work, about SliceQueue::kSlice long. Returns true if there is more to do
  // now. It is called within Begin, or in a turn of its own after Continue. It must not destroy the
  // work.
  virtual bool RunSlice() = 0;
  // Runs the first slice immediately if this turn has time for it, and requests the remaining ones.
  void Begin() { queue_->Begin(this); }
  // Requests a slice, unless the work is already waiting for one.
  void Continue();
  SliceQueue& queue() { return *queue_; }

 private:
  friend class SliceQueue;
  const std::shared_ptr<SliceQueue> queue_;
  bool waits_ = false;
};

}  // namespace cairn::frontend
