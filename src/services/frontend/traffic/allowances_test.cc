#include "src/services/frontend/traffic/allowances.h"

#include <gtest/gtest.h>

namespace cairn::traffic::allowances_test {

using env::milliseconds;
using env::seconds;

const env::Time kNow = env::Time() + seconds(100);

Allowances With(Limit limit) {
  Allowances made;
  made.SetLimits({{"anna", limit}});
  return made;
}
env::Duration WaitOfNext(Allowances& member, env::Time now = kNow) {
  return member.Book("anna", {.requests = 1}, now).at - now;
}

TEST(Allowances, AnIdleUserGetsOneSecondAtOnceAndThenItsRate) {
  Allowances member = With({.requests = 10});
  for (int i = 0; i < 10; ++i) EXPECT_LE(WaitOfNext(member), seconds(0));
  EXPECT_EQ(WaitOfNext(member), milliseconds(100));
  EXPECT_EQ(WaitOfNext(member), milliseconds(200));
  EXPECT_EQ(member.Book("bob", {1000, 1 << 30}, kNow).edition, 0U);
}

TEST(Allowances, ARequestWaitsForTheBytesOfEarlierAnswers) {
  Allowances member = With({.bytes = 1'000'000});
  member.Charge("anna", {.bytes = 3'000'000}, kNow);
  EXPECT_EQ(WaitOfNext(member), seconds(2));
  member.Charge("anna", {.bytes = UINT64_MAX}, kNow);
  EXPECT_EQ(WaitOfNext(member), Allowances::kMostDebt);
}

TEST(Allowances, AClientThatGivesUpGetsItsTimeBackEverywhere) {
  Allowances member = With({.requests = 1}), other = With({.requests = 1});
  WaitOfNext(member);
  const Booking booking = member.Book("anna", {.requests = 1}, kNow);
  other.AddSpending(member.TakeSpending(), false, kNow);
  member.Leave("anna", booking, /*refund=*/true);
  other.AddSpending(member.TakeSpending(), false, kNow);
  EXPECT_EQ(WaitOfNext(member), seconds(1));
  EXPECT_EQ(WaitOfNext(other), seconds(1));
  EXPECT_EQ(other.TakeSpending().at("anna").requests, 1'000'000'000);  // only its own
}

TEST(Allowances, TheQueueIsFullByItsNumberOrItsBytes) {
  Allowances member = With({.requests = 1});
  WaitOfNext(member);
  const Booking large = member.Book("anna", {1, Allowances::kMostHeldBytes}, kNow);
  EXPECT_TRUE(member.IsFull("anna"));
  member.Leave("anna", large, false);
  for (size_t i = 0; i < Allowances::kMostWaiting; ++i) {
    EXPECT_FALSE(member.IsFull("anna"));
    WaitOfNext(member);
  }
  EXPECT_TRUE(member.IsFull("anna"));
}

TEST(Allowances, ANewLimitForgetsWhatWasSpentAtTheOldPrice) {
  Allowances member = With({.requests = 1}), lagging = With({.requests = 1});
  const Booking old = member.Book("anna", {.requests = 50}, kNow);
  lagging.Book("anna", {.requests = 50}, kNow);
  member.SetLimits({{"anna", {.requests = 1}}, {"bob", {.requests = 1}}});
  EXPECT_TRUE(member.Stands("anna", old));
  member.SetLimits({{"anna", {.requests = 1000}}});
  EXPECT_FALSE(member.Stands("anna", old));
  member.Leave("anna", old, true);
  member.AddSpending(lagging.TakeSpending(), false, kNow);
  EXPECT_LE(WaitOfNext(member), seconds(0));
  EXPECT_FALSE(member.IsFull("anna"));
}

TEST(Allowances, AGatewayFollowsItsMemberAndIsPassedOn) {
  Allowances member = With({.requests = 1}), gateway = With({.requests = 1});
  member.Charge("anna", {.requests = 2}, kNow);
  gateway.Charge("anna", {.requests = 3}, kNow);
  member.AddSpending(gateway.TakeSpending(), /*own=*/true, kNow);
  gateway.Charge("anna", {.requests = 1}, kNow);  // while the answer is on its way
  gateway.SetPositions(member.Positions(kNow), kNow);
  EXPECT_EQ(WaitOfNext(gateway), seconds(6));
  EXPECT_EQ(member.TakeSpending().at("anna").requests, 5'000'000'000);
}

}  // namespace cairn::traffic::allowances_test
