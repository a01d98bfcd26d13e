// Horizon: says how old a stored part may become, as the root's leader sees it.
//
// A part of a dead gateway should go soon. But slow links or overload make living gateways slow too,
// and each of their tries would fail alike. So the limit follows what transactions need of late.
#pragma once

#include <algorithm>
#include <array>
#include <cstddef>
#include <cstdint>
#include <deque>

#include "src/env/time.h"

namespace cairn::sharding {

class Horizon {
 public:
  static constexpr size_t kLeastTicks = 2, kMostTicks = 16, kRememberedTicks = 32;

  // A commit has come, in time or not. The next may take twice as long.
  void NoteCommit(int64_t prepared) {
    size_t age = 0;
    while (age < kMostTicks && prepared < ticks_[age].next) ++age;
    Need(2 * age);
  }
  // A round of heartbeats shows slow links before a try has failed. One slow round means nothing.
  void NoteRound(env::Duration round, env::Duration tick) {
    rounds_[rounds_noted_++ % rounds_.size()] = round;
    Need(static_cast<size_t>(kRoundsOfAPart * std::ranges::min(rounds_) / tick));
  }

  // `next` is the next revision. Returns the one below which parts are overdue, or 0.
  int64_t Tick(int64_t next) {
    ticks_.pop_back();
    ticks_.push_front({next, 0});
    const size_t needed = std::ranges::max(ticks_, {}, &Past::needed).needed;
    return ticks_[std::clamp(needed, kLeastTicks, kMostTicks)].next;
  }

 private:
  // From its ticket to its commit, with a margin.
  static constexpr int kRoundsOfAPart = 6;
  struct Past {
    int64_t next;
    size_t needed;
  };

  void Need(size_t ticks) { ticks_.front().needed = std::max(ticks_.front().needed, ticks); }

  std::deque<Past> ticks_ = std::deque<Past>(kRememberedTicks);  // the newest first
  std::array<env::Duration, 2> rounds_ = {};                     // the last ones
  size_t rounds_noted_ = 0;
};

}  // namespace cairn::sharding
