// SlicedWork: long work of the services. It runs on the loop in slices, and other work continues in
// between. The jobs of a queue take turns.
//
// Slices run in every second turn of the loop. So a request that arrives during a slice gets the next
// turn without one. The loop never sleeps while a job waits. If the other work takes long, several
// slices run in a row, so that a queue gets about a fifth of a busy loop.
//
// Most work is finished in its first slice, which need not wait for the queue.
#pragma once

#include <cstddef>
#include <deque>
#include <memory>
#include <optional>
#include <utility>

#include "src/env/executor.h"

namespace cairn::frontend {

class SlicedWork;

class SliceQueue : public std::enable_shared_from_this<SliceQueue> {
 public:
  static constexpr env::Duration kSlice = env::microseconds(200);
  // The most time for slices in a row.
  static constexpr env::Duration kLongestRun = 5 * kSlice;
  // The time for first slices in one turn, the same as for applying entries.
  static constexpr env::Duration kFirstSlices = env::milliseconds(2);

  // The executor must outlive the queue.
  explicit SliceQueue(env::Executor& executor) : executor_(executor) {}
  SliceQueue(const SliceQueue&) = delete;
  SliceQueue& operator=(const SliceQueue&) = delete;

  // No slice runs after this. Call it before destroying what the work uses.
  void Close() { closed_ = true; }

  env::Executor& executor() { return executor_; }
  size_t waiting() const { return waiting_.size(); }

 private:
  friend class SlicedWork;
  void Begin(SlicedWork* work);
  void Add(SlicedWork* work);
  void Ask();
  void RunInLaterTurn(int turns);
  void RunSlices();

  env::Executor& executor_;
  std::deque<SlicedWork*> waiting_;
  bool closed_ = false;
  std::optional<env::Time> asked_at_;  // RunSlices will run
  env::Time turn_;                     // the last turn with a first slice
  env::Duration first_slices_{0};      // time spent on first slices in that turn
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
