#include "bench/load/meter.h"

#include <gtest/gtest.h>

namespace cairn::load::meter_test {
namespace {

env::Time At(int ms) { return env::Time{env::milliseconds(ms)}; }

TEST(Meter, ClosedLoopCountsWhatIsAnsweredBetweenTheMoments) {
  Meter meter(false);
  meter.Success(At(0), At(5));  // before
  meter.Begin(At(10), At(20));
  meter.Success(At(9), At(10));
  meter.Success(At(11), At(19));
  meter.Success(At(12), At(20));  // after
  meter.End(At(20));
  EXPECT_EQ(meter.outcome().answered, 2u);
  EXPECT_EQ(meter.outcome().latency.count(), 2u);
  EXPECT_DOUBLE_EQ(meter.outcome().seconds, 0.010);
}

TEST(Meter, OpenLoopCountsWhatWasDueBetweenTheMoments) {
  Meter meter(true);
  meter.Begin(At(10), At(20));
  meter.Success(At(9), At(11));  // due before the period, so its latency does not count
  meter.Success(At(10), At(12));
  meter.Success(At(19), At(500));  // due in the period, so it counts although it is late
  meter.Success(At(20), At(21));
  meter.End(At(20));
  EXPECT_EQ(meter.outcome().latency.count(), 2u);
  EXPECT_EQ(meter.outcome().latency.max(), 481'000'000u);
  EXPECT_EQ(meter.outcome().answered, 2u);  // those answered at 11 and 12
}

TEST(Meter, FailuresAreNoLatencies) {
  Meter meter(false);
  meter.Begin(At(0), At(100));
  meter.Success(At(1), At(2));
  meter.Failure(At(1), At(3), Status(StatusCode::kUnavailable, "gone"));
  meter.Unanswered(At(4), At(50));
  meter.End(At(100));
  EXPECT_EQ(meter.outcome().latency.count(), 1u);
  EXPECT_EQ(meter.outcome().errors(), 2u);
  EXPECT_NEAR(meter.outcome().error_share(), 2.0 / 3, 1e-9);
  EXPECT_EQ(meter.outcome().longest_gap, env::milliseconds(98));
}

TEST(Meter, WhatIsNeverAnsweredInAnOpenLoopHasWaitedAtLeastSoLong) {
  Meter meter(true);
  meter.Begin(At(0), At(100));
  meter.Success(At(1), At(2));
  meter.Unanswered(At(4), At(5004));
  meter.End(At(100));
  EXPECT_EQ(meter.outcome().latency.count(), 2u);
  EXPECT_EQ(meter.outcome().latency.max(), 5'000'000'000u);
  EXPECT_DOUBLE_EQ(meter.outcome().error_share(), 0.5);
}

TEST(Schedule, NeitherDriftsNorBunches) {
  Schedule schedule(At(1000), 3000);
  env::Time last;
  for (int i = 0; i < 3'000'000; ++i) last = schedule.Take();
  EXPECT_EQ(schedule.Next(), At(1000) + env::seconds(1000));
  EXPECT_NEAR(static_cast<double>((schedule.Next() - last).count()), 1e9 / 3000, 1);
}

}  // namespace
}  // namespace cairn::load::meter_test
