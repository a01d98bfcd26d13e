// Ticker: the clock of the data port's timeouts. They count ticks, not time. So a loop that was
// stopped for a while does not blame others for their silence.
#pragma once

#include <absl/functional/any_invocable.h>

#include <cstdint>
#include <utility>

#include "src/env/executor.h"
#include "src/env/timer.h"

namespace cairn::objects {

inline constexpr env::Duration kTick = env::milliseconds(100);
// A live peer that owes something is never silent for so long.
inline constexpr uint32_t kSilentTicks = 50;
// Nobody waits longer for a disk, however busy it says it is.
inline constexpr uint32_t kHungTicks = 600;

class Ticker {
 public:
  // `tick` returns whether it needs another. It must not destroy the ticker.
  Ticker(env::Executor& executor, absl::AnyInvocable<bool()> tick)
      : timer_(executor), tick_(std::move(tick)) {}

  void Start() {
    if (timer_.waiting()) return;
    timer_.After(kTick, [this] {
      if (tick_()) Start();
    });
  }

 private:
  env::Timer timer_;
  absl::AnyInvocable<bool()> tick_;
};

}  // namespace cairn::objects
