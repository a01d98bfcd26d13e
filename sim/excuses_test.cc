#include "sim/excuses.h"

#include <gtest/gtest.h>

namespace cairn::sim::excuses_test {
namespace {

env::Time At(int64_t second) { return env::Time() + env::seconds(second); }

TEST(ExcusesTest, AnExcuseBeginsAndEndsWithItsFault) {
  Excuses excuses;
  excuses.OnDiskFull(0, At(10));
  excuses.OnDiskSound(1, At(11));
  excuses.OnDiskSound(0, At(20));
  excuses.OnDiskSound(0, At(30));
  EXPECT_FALSE(excuses.MaybeExcuseNoSpace(At(8), At(9)));
  EXPECT_TRUE(excuses.MaybeExcuseNoSpace(At(9), At(40)));
  EXPECT_TRUE(excuses.MaybeExcuseNoSpace(At(24), At(25)));
  EXPECT_FALSE(excuses.MaybeExcuseNoSpace(At(25), At(26)));
  EXPECT_EQ(excuses.excused(), Counts({{"refusals while a disk was full", 2}}));
}

TEST(ExcusesTest, OtherFaultsDelayTheNewsOnlyUntilTheyAreHealed) {
  Excuses excuses(env::seconds(30));
  excuses.OnDiskFull(0, At(1));
  excuses.OnDiskSound(0, At(2));
  EXPECT_TRUE(excuses.MayLackSpace(At(15), At(16)));
  excuses.OnHealed(At(10));
  EXPECT_FALSE(excuses.MayLackSpace(At(15), At(16)));
}

}  // namespace
}  // namespace cairn::sim::excuses_test
