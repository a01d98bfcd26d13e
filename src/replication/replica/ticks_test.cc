#include "src/replication/replica/ticks.h"

#include <gtest/gtest.h>

namespace cairn::replica::ticks_test {
namespace {

using env::milliseconds;

env::Time At(int ms) { return env::Time{milliseconds(ms)}; }

TEST(TicksTest, AProcessThatWasHeldUpCountsAHeartbeatAtMost) {
  Ticks ticks(milliseconds(10), /*per_heartbeat=*/4, At(0));
  EXPECT_EQ(ticks.Advance(At(10)), 1u);
  EXPECT_EQ(ticks.Advance(At(15)), 1u) << "each call counts";
  EXPECT_EQ(ticks.Advance(At(45)), 3u);
  EXPECT_EQ(ticks.Advance(At(5000)), 4u);
  EXPECT_EQ(ticks.count(), 9u);
  EXPECT_EQ(ticks.next(), At(5010));
}

TEST(TicksTest, NoDueTickIsSkipped) {
  Ticks ticks(milliseconds(10), /*per_heartbeat=*/4, At(0));
  ticks.Advance(At(20));
  EXPECT_FALSE(ticks.Due(3));
  ticks.Advance(At(40));  // the fourth tick
  EXPECT_TRUE(ticks.Due(3));
  ticks.Advance(At(50));
  EXPECT_FALSE(ticks.Due(3));
  EXPECT_TRUE(ticks.Due(5));
}

}  // namespace
}  // namespace cairn::replica::ticks_test
