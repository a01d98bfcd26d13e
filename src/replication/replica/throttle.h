// Throttle: lets requests through at a limited rate, a slice at a time. The requests of a slice
// share one sync and one frame. Until the next slice, other groups have the member to themselves.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>

#include "src/env/executor.h"
#include "src/env/timer.h"
#include "src/replication/replica/turns.h"

namespace cairn::replica {

class Throttle {
 public:
  Throttle(env::Executor& executor, Turns& turns) : executor_(executor), turns_(turns) {}

  // Requests a second. nullopt: no limit.
  void Limit(std::optional<uint64_t> rate) { rate_ = rate; }
  bool limits() const { return rate_.has_value(); }
  // False: this slice is used up. The replica gets a turn when the next one begins.
  bool Allows() { return !rate_ || HasSlice(); }
  // `weight`: see WeightOf.
  void Spend(uint64_t weight) {
    if (rate_) spent_until_ = spent_until_ + CostOf(weight);
  }

  // For how long it has allowed nothing, in all.
  env::Duration held() const { return held_; }

 private:
  bool HasSlice();
  env::Duration CostOf(uint64_t weight) const;

  env::Executor& executor_;
  Turns& turns_;
  std::optional<uint64_t> rate_;
  env::Time spent_until_;  // the requests so far have used up the time until then
  env::Time slice_end_;
  env::Time wakes_at_;  // of timer_
  env::Timer timer_{executor_};
  env::Duration held_{0};
};

// As how many requests a command counts. 512 bytes cost about as much as a small command.
inline uint64_t WeightOf(size_t bytes) { return 1 + bytes / 512; }

}  // namespace cairn::replica
