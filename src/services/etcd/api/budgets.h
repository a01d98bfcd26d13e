// Budgets: the memory that clients' calls may hold. The stores of a process share it, on all loops.
#pragma once

#include <atomic>
#include <cstddef>
#include <memory>

#include "src/services/etcd/api/limits.h"
#include "src/services/etcd/state/range/range_answer.h"

namespace cairn::etcd {

struct Budgets {
  explicit Budgets(const Limits& limits)
      : answers(Of(limits.answer_bytes)), claims(Of(limits.watch_bytes / 4)) {}

  const std::shared_ptr<IndexBudget> answers;
  const std::shared_ptr<IndexBudget> claims;  // calls that wait for a lock, and their queues
  const std::shared_ptr<IndexBudget> held = Of(64 << 20);  // calls that wait for a catch-up
  // In use. WatchService has their limits, which each loop may exceed by one request.
  std::atomic<size_t> watch_bytes = 0;
  std::atomic<size_t> held_watch_bytes = 0;

 private:
  static std::shared_ptr<IndexBudget> Of(size_t bytes) {
    return std::make_shared<IndexBudget>(bytes);
  }
};

}  // namespace cairn::etcd
