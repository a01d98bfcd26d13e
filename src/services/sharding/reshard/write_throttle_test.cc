#include "src/services/sharding/reshard/write_throttle.h"

#include <gtest/gtest.h>

namespace cairn::sharding::reshard::write_throttle_test {
namespace {

// The copy takes 100 revisions a tick. Returns how many the writers add in 1,000 ticks.
int64_t Written(WriteThrottle& throttle, int64_t wanted_a_tick) {
  int64_t written = 0;
  for (int64_t tick = 1; tick <= 1000; ++tick) {
    written += wanted_a_tick * (100 - throttle.rest_percent()) / 100;
    throttle.OnTick(tick * 100, written);
  }
  return written;
}

TEST(WriteThrottle, FastWritersGetHalfOfTheCopysSpeedWithinOneRound) {
  for (const int64_t wanted : {80, 300}) {
    WriteThrottle throttle;
    throttle.OnRound(1 << 20);
    const int64_t written = Written(throttle, wanted);
    EXPECT_GT(written, 44'000);
    EXPECT_LT(written, 58'000);
  }
}

TEST(WriteThrottle, NobodyWaitsWhereThatWouldNotHelp) {
  WriteThrottle first_round, slow_writers, stuck_copy;
  EXPECT_EQ(Written(first_round, 300), 300'000);
  slow_writers.OnRound(1 << 20);
  EXPECT_EQ(Written(slow_writers, 40), 40'000);
  stuck_copy.OnRound(1 << 20);
  stuck_copy.OnTick(0, 1000);
  EXPECT_EQ(stuck_copy.rest_percent(), 0);
}

}  // namespace
}  // namespace cairn::sharding::reshard::write_throttle_test
