// WriteThrottle: decides how much the writers of old shards may write, so that their copy catches up.
//
// Each round of a copy brings what was written during the last one. With writers at 80% of the copy's
// speed, all rounds together take five times as long as the first. Faster writers are never caught. So
// the writers get half as many bytes as the copy moves, however many they are.
#pragma once

#include <algorithm>
#include <cstddef>
#include <optional>
#include <utility>

namespace cairn::sharding::reshard {

class WriteThrottle {
 public:
  void OnCopied(size_t bytes) { bytes_ += bytes; }
  void OnTick() {
    // The wait for the new shards' first leaders says nothing about the speed.
    if (bytes_ == 0 && speed_ == 0) return;
    ++ticks_;
    // Slower writers would not help a copy that stands still.
    if (bytes_ == 0) return;
    const double speed = static_cast<double>(std::exchange(bytes_, 0)) / std::exchange(ticks_, 0);
    speed_ = speed_ == 0 ? speed : speed_ + (speed - speed_) / 4;
  }
  // A command can leave more to copy than its own bytes, such as the deletion of a range. That shows
  // from the third round on, because the second brings what was written without a limit.
  void OnRound(size_t bytes) {
    if (++rounds_ > 2 && bytes > last_round_bytes_ / 4 * 3)
      share_ = std::max(share_ / 2, kLeastShare);
    last_round_bytes_ = bytes;
  }

  // Of commands, for all old shards together. Nobody waits for the first round, which may be the last.
  std::optional<double> bytes_per_tick() const {
    return rounds_ == 0 || speed_ == 0 ? std::nullopt : std::optional(share_ * speed_);
  }

 private:
  static constexpr double kLeastShare = 1.0 / 64;

  // Since the last tick with progress.
  size_t bytes_ = 0;
  int ticks_ = 0;

  double speed_ = 0;  // a moving average, in bytes per tick
  double share_ = 0.5;
  int rounds_ = 0;
  size_t last_round_bytes_ = 0;
};

}  // namespace cairn::sharding::reshard
