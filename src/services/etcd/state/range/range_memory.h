// The limits on the memory that answers to ranges use.
#pragma once

#include <atomic>
#include <cstddef>
#include <memory>
#include <utility>

namespace cairn::etcd {

// The memory that the requests of all loops share for indexes and for answers that are held whole.
struct IndexBudget {
  explicit IndexBudget(size_t bytes = 512 << 20) : limit(bytes) {}

  size_t limit;
  std::atomic<size_t> used = 0;
};

// The part of the budget that one index or one answer uses.
class BudgetShare {
 public:
  explicit BudgetShare(std::shared_ptr<IndexBudget> budget) : budget_(std::move(budget)) {}
  BudgetShare(const BudgetShare&) = delete;
  BudgetShare& operator=(const BudgetShare&) = delete;
  ~BudgetShare() { Take(0); }
  // Sets the total for this request. False: the other requests use too much, and nothing changes.
  bool Take(size_t bytes) {
    if (bytes == bytes_) return true;
    size_t used = budget_->used;
    do {
      if (bytes > bytes_ && used - bytes_ + bytes > budget_->limit) return false;
    } while (!budget_->used.compare_exchange_weak(used, used - bytes_ + bytes));
    bytes_ = bytes;
    return true;
  }
  // Adds to the total, even if that exceeds the budget.
  void Add(size_t bytes) {
    budget_->used += bytes;
    bytes_ += bytes;
  }
  void Release(size_t bytes) {
    budget_->used -= bytes;
    bytes_ -= bytes;
  }

  size_t bytes() const { return bytes_; }
  bool over_budget() const { return budget_->used > budget_->limit; }

 private:
  const std::shared_ptr<IndexBudget> budget_;
  size_t bytes_ = 0;
};

struct RangeLimits {
  size_t whole_bytes = 256 << 10;  // maximum that the first pass keeps
  size_t index_bytes = 64 << 20;   // for one request; at most half of its budget
};

}  // namespace cairn::etcd
