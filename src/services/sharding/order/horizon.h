// Horizon: says how old a stored part may become, as the root's leader sees it.
//
// A part of a dead gateway should go soon. But in an overloaded store living gateways are slow too,
// and their second tries would add to the load. So many late commits make the root more patient.
#pragma once

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <deque>

namespace cairn::sharding {

class Horizon {
 public:
  static constexpr size_t kLeastTicks = 2, kMostTicks = 16;

  void NoteCommit(bool late) { ++(late ? late_ : timely_); }

  // `next` is the next revision. Returns the one below which parts are overdue, or 0.
  int64_t Tick(int64_t next) {
    if (++ticks_ % kTicksInPeriod == 0) Adapt();
    history_.push_front(next);
    history_.resize(kMostTicks + 1);
    return history_[patience_];
  }

 private:
  static constexpr uint64_t kTicksInPeriod = 4;
  // A change of leader makes a few commits late too.
  static constexpr uint64_t kManyLate = 32;

  void Adapt() {
    if (late_ >= kManyLate && late_ > timely_ / 8) patience_ = std::min(2 * patience_, kMostTicks);
    if (late_ == 0) patience_ = std::max(patience_ - 1, kLeastTicks);
    late_ = timely_ = 0;
  }

  std::deque<int64_t> history_;  // of the last ticks, the newest first
  size_t patience_ = kLeastTicks;
  uint64_t ticks_ = 0, late_ = 0, timely_ = 0;
};

}  // namespace cairn::sharding
