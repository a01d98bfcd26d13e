#include "src/services/sharding/reshard/write_throttle.h"

#include <gtest/gtest.h>

namespace cairn::sharding::reshard::write_throttle_test {
namespace {

// Returns how many bytes the writers may add meanwhile. The copy takes 1,000 bytes a tick.
double Round(WriteThrottle& throttle, size_t bytes) {
  double allowed = 0;
  for (size_t copied = 0; copied < bytes; copied += 1000) {
    throttle.OnCopied(1000);
    throttle.OnTick();
    allowed += throttle.bytes_per_tick().value_or(0);
  }
  throttle.OnRound(bytes);
  return allowed;
}

TEST(WriteThrottle, WritersGetHalfOfTheCopysSpeedFromTheSecondRound) {
  WriteThrottle throttle;
  for (int i = 0; i < 10; ++i) throttle.OnTick();
  EXPECT_EQ(Round(throttle, 2000), 0);
  EXPECT_EQ(Round(throttle, 400'000), 200'000);
  EXPECT_EQ(Round(throttle, 200'000), 100'000);
  for (int i = 0; i < 100; ++i) throttle.OnTick();
  EXPECT_EQ(throttle.bytes_per_tick(), 500) << "the copy stands still";
}

TEST(WriteThrottle, RoundsShrinkEvenIfSmallCommandsLeaveMuchToCopy) {
  WriteThrottle throttle;
  size_t bytes = 100'000;
  Round(throttle, bytes);
  for (int round = 0; bytes > 10'000; ++round) {
    ASSERT_LT(round, 20);
    bytes = static_cast<size_t>(8 * Round(throttle, bytes));
  }
}

}  // namespace
}  // namespace cairn::sharding::reshard::write_throttle_test
