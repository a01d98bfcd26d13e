// WriteBudget: a token bucket for the commands of a shard, while it is being split or merged.
#pragma once

#include <algorithm>
#include <chrono>
#include <cstddef>
#include <cstdint>

#include "src/env/time.h"

namespace cairn::sharding {

class WriteBudget {
 public:
  // The copier can die without a word, so its limit ends unless it is renewed.
  static constexpr env::Duration kLife = env::milliseconds(500);

  void Limit(uint64_t bytes_per_second, env::Time now) {
    Earn(now);
    if (now >= until_) credit_ = 0;
    bytes_per_second_ = static_cast<double>(bytes_per_second);
    until_ = now + kLife;
  }

  // Returns whether the command may go. One that exceeds the credit leaves a debt for the next.
  bool MaybeSpend(size_t bytes, env::Time now) {
    if (now >= until_) return true;
    Earn(now);
    if (credit_ < 0) return false;
    credit_ -= static_cast<double>(bytes);
    return true;
  }

 private:
  static constexpr double kBurstSeconds = 0.1;

  void Earn(env::Time now) {
    const double seconds = std::chrono::duration<double>(now - earned_at_).count();
    credit_ = std::min(credit_ + seconds * bytes_per_second_, kBurstSeconds * bytes_per_second_);
    earned_at_ = now;
  }

  double bytes_per_second_ = 0;
  double credit_ = 0;  // in bytes
  env::Time earned_at_, until_;
};

}  // namespace cairn::sharding
