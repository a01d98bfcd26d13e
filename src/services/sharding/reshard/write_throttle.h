// WriteThrottle: decides how far the writers of old shards are slowed, so that their copy catches up.
//
// Each round of a copy brings what was written during the last one. With writers at 80% of the copy's
// speed, all rounds together take five times as long as the first. Faster writers are never caught. So
// the throttle holds them near half of that speed. It acts within a round, as one can take minutes.
#pragma once

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <utility>

namespace cairn::sharding::reshard {

class WriteThrottle {
 public:
  // Call it once a tick, with the last revision that is copied, and the store's.
  void OnTick(int64_t copied, int64_t written) {
    // Slower writers would not help a copy that stands still.
    if (copied == copied_) return;
    const bool too_fast = 2 * (written - written_) > copied - copied_;
    copied_ = copied;
    written_ = written;
    // The first round brings old data, whose revisions say nothing about today's writers.
    if (last_round_bytes_) Add(too_fast ? kTickStep : -kTickStep);
  }
  // The last rounds are too short for the ticks to act.
  void OnRound(size_t bytes) {
    const std::optional<size_t> before = std::exchange(last_round_bytes_, bytes);
    if (before && bytes > *before / 4 * 3) Add(kRoundStep);
  }

  // The share of each tick in which the old shards admit no writes.
  int rest_percent() const { return rest_percent_; }

 private:
  static constexpr int kTickStep = 3, kRoundStep = 15, kMostPercent = 90;

  void Add(int step) { rest_percent_ = std::clamp(rest_percent_ + step, 0, kMostPercent); }

  int64_t copied_ = 0, written_ = 0;
  std::optional<size_t> last_round_bytes_;
  int rest_percent_ = 0;
};

}  // namespace cairn::sharding::reshard
