#include "src/services/s3/gateway/hash_queue.h"

#include <algorithm>
#include <utility>

namespace cairn::s3 {

HashWorkers::HashWorkers(env::Executor& executor, size_t count)
    : executor_(executor), slots_(std::max<size_t>(count, 1)) {}

HashWorkers::Slot& HashWorkers::LeastBusy() {
  Slot& slot = *std::ranges::min_element(slots_, {}, &Slot::queued_bytes);
  if (!slot.worker) slot.worker = executor_.NewWorker("s3-hash", env::Priority::kOrdinary);
  return slot;
}

HashQueue::HashQueue(HashWorkers& workers, env::Task on_progress)
    : workers_(workers), on_progress_(std::move(on_progress)) {}

void HashQueue::Run(size_t bytes, env::Task work) {
  // One worker keeps the order, so the body can only change to another while it has no job.
  if (idle()) slot_ = &workers_.LeastBusy();
  ++jobs_;
  queued_bytes_ += bytes;
  slot_->queued_bytes += bytes;
  auto report = lifetime_.Guard([this, bytes] {
    --jobs_;
    queued_bytes_ -= bytes;
    if (on_progress_) on_progress_();
    if (waiter_) std::exchange(waiter_, nullptr)();
  });
  slot_->worker->Run(std::move(work), [slot = slot_, bytes, report = std::move(report)]() mutable {
    slot->queued_bytes -= bytes;
    report();
  });
}

env::Future<> HashQueue::OneEnded() {
  env::Future<> ended;
  waiter_ = ended.Setter();
  return ended;
}

}  // namespace cairn::s3
