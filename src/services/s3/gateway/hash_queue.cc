#include "src/services/s3/gateway/hash_queue.h"

#include <algorithm>
#include <utility>

namespace cairn::s3 {

HashWorkers::HashWorkers(env::Executor& executor, size_t count)
    : executor_(executor), lanes_(std::max<size_t>(count, 1)) {}

HashWorkers::Lane& HashWorkers::LeastBusy() {
  Lane& lane = *std::ranges::min_element(lanes_, {}, &Lane::queued_bytes);
  if (!lane.worker) lane.worker = executor_.NewWorker("s3-hash", env::Priority::kOrdinary);
  return lane;
}

HashQueue::HashQueue(HashWorkers& workers, env::Task on_progress)
    : workers_(workers), on_progress_(std::move(on_progress)) {}

void HashQueue::Run(size_t bytes, env::Task work) {
  // One worker keeps the order, so the body can only change to another while it has no job.
  if (idle()) lane_ = &workers_.LeastBusy();
  ++jobs_;
  queued_bytes_ += bytes;
  lane_->queued_bytes += bytes;
  auto report = lifetime_.Guard([this, bytes] {
    --jobs_;
    queued_bytes_ -= bytes;
    if (on_progress_) on_progress_();
    if (waiter_) std::exchange(waiter_, nullptr)();
  });
  lane_->worker->Run(std::move(work), [lane = lane_, bytes, report = std::move(report)]() mutable {
    lane->queued_bytes -= bytes;
    report();
  });
}

env::Future<> HashQueue::OneEnded() {
  env::Future<> ended;
  waiter_ = ended.Setter();
  return ended;
}

}  // namespace cairn::s3
