// LaneTally: a Tally (src/base/tally.h) for owners on different lanes. A lane sees its own changes at
// once, and tells the others in steps. So it is exact with one loop, and rarely writes common memory.
#pragma once

#include <atomic>
#include <cstddef>
#include <cstdlib>
#include <utility>
#include <vector>

#include "src/env/executor.h"

namespace cairn::env {

class LaneSum {
 public:
  // The sum as one lane sees it. It belongs to that lane.
  class alignas(64) View {
   public:
    explicit View(std::atomic<ptrdiff_t>& told) : told_(&told) {}
    size_t all() const {
      return static_cast<size_t>(told_->load(std::memory_order_relaxed) + untold_);
    }
    void Add(ptrdiff_t change, ptrdiff_t step) {
      untold_ += change;
      if (std::abs(untold_) > step) [[unlikely]]
        told_->fetch_add(std::exchange(untold_, 0), std::memory_order_relaxed);
    }

    // Tells the others now.
    void Settle() { Add(0, /*step=*/0); }

   private:
    std::atomic<ptrdiff_t>* told_;
    ptrdiff_t untold_ = 0;
  };

  View& operator[](Lane lane) { return views_[lane]; }
  const View& operator[](Lane lane) const { return views_[lane]; }

 private:
  std::atomic<ptrdiff_t> told_ = 0;
  std::vector<View> views_ = std::vector(kMostLanes + 1, View(told_));
};

class LaneTally {
 public:
  // `sum` outlives it. Null: there are no other owners. For each other lane, all() is off by at most
  // a thousandth of `limit`, however many owners there are.
  LaneTally(LaneSum::View* sum, size_t limit)
      : sum_(sum), step_(static_cast<ptrdiff_t>(limit / 1024)) {}
  LaneTally(const LaneTally&) = delete;
  LaneTally& operator=(const LaneTally&) = delete;
  ~LaneTally() { Set(0); }

  // Any thread may ask.
  size_t own() const { return own_.load(std::memory_order_relaxed); }
  size_t all() const { return sum_ != nullptr ? sum_->all() : own(); }

  void Set(size_t to) {
    if (sum_ != nullptr) sum_->Add(static_cast<ptrdiff_t>(to - own()), step_);
    own_.store(to, std::memory_order_relaxed);
  }
  void Add(size_t more) { Set(own() + more); }
  void Subtract(size_t less) { Set(own() - less); }

 private:
  LaneSum::View* const sum_;
  const ptrdiff_t step_;
  std::atomic<size_t> own_ = 0;
};

}  // namespace cairn::env
