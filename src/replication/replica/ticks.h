// Ticks: the core's time, counted by its owner.
//
// An idle replica among others may *quiesce*: it takes the ticks of a whole heartbeat at once. It
// still sends and answers every heartbeat, so other members need not know.
#pragma once

#include <algorithm>
#include <cstdint>
#include <utility>

#include "src/env/time.h"

namespace cairn::replica {

class Ticks {
 public:
  // Ticks are due at whole multiples of `length` after `origin`.
  Ticks(env::Duration length, uint32_t per_heartbeat, env::Time now, env::Time origin = {})
      : length_(length), per_heartbeat_(per_heartbeat), origin_(origin), last_(NumberAt(now)) {}

  // Returns how many ticks have passed since the last call, at least one. After a suspension it
  // returns at most one heartbeat. The process received nothing meanwhile, and would otherwise
  // mistake that for silence of the leader.
  uint64_t Advance(env::Time now) {
    const uint64_t number = std::max(last_, quiesced_ ? HeartbeatOf(NumberAt(now)) : NumberAt(now));
    passed_ = std::clamp<uint64_t>(number - last_, 1, per_heartbeat_);
    last_ = number;
    count_ += passed_;
    return passed_;
  }
  // Whether the last Advance passed a multiple of `interval`: for work that is done less often.
  bool Due(uint64_t interval) const { return count_ % interval < passed_; }

  uint64_t count() const { return count_; }
  env::Duration length() const { return length_; }
  env::Time next() const {
    const uint64_t number = quiesced_ ? HeartbeatOf(last_) + per_heartbeat_ : last_ + 1;
    return origin_ + static_cast<int64_t>(number) * length_;
  }

  // ---- Quiescing ----
  bool quiesced() const { return quiesced_; }
  void NoteHeartbeat() { heard_ = count_; }
  // Something else has happened. Returns the ticks that a quiesced replica has missed so far.
  uint64_t Wake(env::Time now) {
    const bool missed = std::exchange(quiesced_, false) && NumberAt(now) > last_;
    const uint64_t passed = missed ? Advance(now) : 0;
    woken_ = count_;
    return passed;
  }
  // After each Advance. A follower that misses its leader needs single ticks, which keep the
  // members' elections apart.
  void ConsiderQuiescing(bool idle, bool leads) {
    quiesced_ = idle && count_ - woken_ >= per_heartbeat_ &&
                (leads || count_ - heard_ <= 2 * per_heartbeat_);
  }

 private:
  uint64_t NumberAt(env::Time at) const { return static_cast<uint64_t>((at - origin_) / length_); }
  uint64_t HeartbeatOf(uint64_t number) const { return number - number % per_heartbeat_; }

  const env::Duration length_;
  const uint64_t per_heartbeat_;
  const env::Time origin_;
  uint64_t last_;  // the number of the last tick since origin_
  uint64_t count_ = 0;
  uint64_t passed_ = 0;
  bool quiesced_ = false;
  uint64_t heard_ = 0, woken_ = 0;  // count_ at the time
};

}  // namespace cairn::replica
