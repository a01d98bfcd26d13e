#include "bench/load/calls.h"

#include <gtest/gtest.h>

#include <set>

#include "bench/load/fake_server.h"
#include "bench/load/report.h"

namespace cairn::load::calls_test {
namespace {

using env::milliseconds;
using testing::LoadWorld;

Options Small() {
  Options o;
  o.connections = 2;
  o.streams = 5;
  o.seconds = 2;
  o.keys = 1000;
  o.value_size = 32;
  return o;
}

double Ms(uint64_t nanos) { return static_cast<double>(nanos) / 1e6; }

TEST(Calls, ClosedLoopMakesTheNextCallWithEachAnswer) {
  LoadWorld world(Small());
  world.server().service_time = milliseconds(10);
  ASSERT_TRUE(world.Run());
  const Outcome& o = world.outcome();
  ASSERT_TRUE(o.failed.ok()) << o.failed;
  EXPECT_NEAR(o.seconds, 2, 0.001);
  // 10 calls in flight, each 10 ms plus a little network time.
  EXPECT_GT(o.answered, 1800u);
  EXPECT_LT(o.answered, 2000u);
  EXPECT_EQ(o.latency.count(), o.answered);
  EXPECT_GT(Ms(o.latency.Quantile(0.5)), 10);
  EXPECT_LT(Ms(o.latency.Quantile(0.99)), 12);
  EXPECT_EQ(o.errors(), 0u);
}

TEST(Calls, OpenLoopCountsFromWhenTheCallWasDue) {
  Options options = Small();
  options.rate = 1000;
  LoadWorld world(options);
  world.Stall(milliseconds(500), milliseconds(1000));
  ASSERT_TRUE(world.Run());
  const Outcome& o = world.outcome();
  // Every due call counts, even if no slot was free for it.
  EXPECT_EQ(o.latency.count(), 2000u);
  EXPECT_EQ(o.errors(), 0u);
  // Half of the calls were due during the stall and waited 0 to 1,000 ms. The last of them also
  // waited for the ten slots to catch up.
  EXPECT_LT(Ms(o.latency.Quantile(0.4)), 5);
  EXPECT_NEAR(Ms(o.latency.Quantile(0.75)), 540, 60);
  EXPECT_NEAR(Ms(o.latency.Quantile(0.99)), 980, 40);
  EXPECT_GT(Ms(static_cast<uint64_t>(o.longest_gap.count())), 990);
  // The server was late, not the generator.
  EXPECT_LT(o.lag.Quantile(0.99), 1'000'000u);
}

TEST(Calls, OpenLoopKeepsItsRate) {
  Options options = Small();
  options.rate = 700;
  LoadWorld world(options);
  ASSERT_TRUE(world.Run());
  EXPECT_EQ(world.outcome().latency.count(), 1400u);
  EXPECT_NEAR(static_cast<double>(world.outcome().answered), 1400, 3);
  EXPECT_LT(Ms(world.outcome().latency.Quantile(0.99)), 4);
}

TEST(Calls, OpenLoopUsesItsConnectionsInTurn) {
  Options options = Small();
  options.rate = 10;
  LoadWorld world(options);
  ASSERT_TRUE(world.Run());
  const std::vector<std::string>& callers = world.server().callers;
  ASSERT_EQ(callers.size(), 2u + 20u);  // each connection begins with a probe
  for (size_t i = 3; i < callers.size(); ++i) EXPECT_NE(callers[i], callers[i - 1]) << i;
}

TEST(Calls, OpenLoopCountsWhatIsAnsweredAfterTheEnd) {
  Options options = Small();
  options.rate = 1000;
  LoadWorld world(options);
  world.Stall(milliseconds(1500), milliseconds(1500));  // until one second after the end
  ASSERT_TRUE(world.Run());
  const Outcome& o = world.outcome();
  EXPECT_EQ(o.latency.count(), 2000u);
  EXPECT_NEAR(Ms(o.latency.max()), 1500, 20);
  EXPECT_LT(o.answered, 1600u);  // the rate covers only the two measured seconds
  EXPECT_TRUE(Refusal(o, world.options()).empty());
}

TEST(Calls, WhatIsNeverAnsweredIsAnErrorNotAGap) {
  for (const double rate : {0.0, 1000.0}) {
    Options options = Small();
    options.rate = rate;
    LoadWorld world(options);
    world.Stall(milliseconds(1500), milliseconds(1'000'000));
    ASSERT_TRUE(world.Run());
    const Outcome& o = world.outcome();
    if (rate > 0) {
      EXPECT_EQ(o.latency.count(), 2000u);  // each with the time that it had waited so far
      EXPECT_GT(Ms(o.latency.Quantile(0.9)), 5000);
      EXPECT_NEAR(static_cast<double>(o.unanswered), 500, 20);
      EXPECT_NE(Refusal(o, world.options()).find("no answer in time"), std::string::npos);
    } else {
      EXPECT_EQ(o.unanswered, 10u);
    }
  }
}

TEST(Calls, ErrorsAreCountedByCodeAndTooManyAreNoReport) {
  Options options = Small();
  options.total = 1000;
  LoadWorld world(options);
  int n = 0;
  world.server().check = [&n](const std::string& method) {
    if (method != "/etcdserverpb.KV/Put" || ++n % 10 != 0) return OkStatus();
    return n % 20 == 0 ? Status(StatusCode::kUnavailable, "a") : Status(StatusCode::kAborted, "b");
  };
  ASSERT_TRUE(world.Run());
  const Outcome& o = world.outcome();
  EXPECT_EQ(o.by_code[static_cast<size_t>(StatusCode::kUnavailable)], 50u);
  EXPECT_EQ(o.by_code[static_cast<size_t>(StatusCode::kAborted)], 50u);
  EXPECT_EQ(o.latency.count(), 900u);
  EXPECT_DOUBLE_EQ(o.error_share(), 0.1);
  EXPECT_NE(Refusal(o, options), "");
  options.max_error_share = 0.1;
  EXPECT_EQ(Refusal(o, options), "");
}

TEST(Calls, TotalIsExact) {
  Options options = Small();
  options.total = 777;
  LoadWorld world(options);
  ASSERT_TRUE(world.Run());
  EXPECT_EQ(world.server().calls["/etcdserverpb.KV/Put"], 777);
  EXPECT_EQ(world.outcome().latency.count(), 777u);
}

TEST(Calls, WarmUpDoesNotCount) {
  Options options = Small();
  options.warmup_seconds = 1;
  LoadWorld world(options);
  world.Stall(milliseconds(200), milliseconds(500));
  ASSERT_TRUE(world.Run());
  EXPECT_NEAR(world.outcome().seconds, 2, 0.001);
  EXPECT_LT(Ms(world.outcome().latency.max()), 10);
}

TEST(Calls, PreloadPutsEveryKeyAlsoWhenSomeTransactionsFail) {
  Options options = Small();
  options.preload = 1000;
  options.workload = Workload::kRange;
  options.total = 10;
  LoadWorld world(options);
  int n = 0;
  world.server().check = [&n](const std::string& method) {
    const bool fails = method == "/etcdserverpb.KV/Txn" && ++n % 3 == 0;
    return fails ? Status(StatusCode::kUnavailable, "try again") : OkStatus();
  };
  ASSERT_TRUE(world.Run());
  EXPECT_TRUE(world.outcome().failed.ok()) << world.outcome().failed;
  const auto& put = world.server().keys_put;
  EXPECT_EQ(put.size(), 1000u);
  EXPECT_EQ(put.begin()->first, "k000000000000000");
  EXPECT_EQ(put.rbegin()->first, "k000000000000999");
  for (const auto& [key, times] : put) EXPECT_EQ(times, 1) << key;
  EXPECT_EQ(world.server().calls["/etcdserverpb.KV/Range"], 10);
}

TEST(Calls, AMethodThatIsNotThereEndsItAtOnce) {
  Options options = Small();
  options.preload = 1000;
  LoadWorld world(options);
  world.server().check = [](const std::string& method) {
    return method == "/etcdserverpb.KV/Txn" ? Status(StatusCode::kUnimplemented, "no such method")
                                            : OkStatus();
  };
  ASSERT_TRUE(world.Run());
  EXPECT_EQ(world.outcome().failed.code(), StatusCode::kUnimplemented);
  EXPECT_NE(Refusal(world.outcome(), options), "");
}

TEST(Calls, ItConnectsAgain) {
  Options options = Small();
  options.max_error_share = 1;
  LoadWorld world(options);
  world.world().After(milliseconds(700), [&] {
    const auto& hosts = world.world().hosts();
    world.world().network().ResetBetween(*hosts[0], *hosts[1]);
  });
  ASSERT_TRUE(world.Run());
  EXPECT_EQ(world.outcome().reconnects, 2u);
  EXPECT_EQ(world.outcome().by_code[static_cast<size_t>(StatusCode::kUnavailable)], 10u);
  EXPECT_GT(world.outcome().answered, 5000u);
}

TEST(Calls, EachSlotKeepsItsOwnLeaseAlive) {
  Options options = Small();
  options.workload = Workload::kKeepAlive;
  options.total = 1000;
  LoadWorld world(options);
  ASSERT_TRUE(world.Run());
  EXPECT_TRUE(world.outcome().failed.ok()) << world.outcome().failed;
  EXPECT_EQ(world.outcome().latency.count(), 1000u);
  EXPECT_EQ(world.server().calls["/etcdserverpb.Lease/LeaseGrant"], 10);
  const auto& kept = world.server().kept_alive;
  EXPECT_EQ(kept.size(), 1000u);
  EXPECT_EQ(std::set<int64_t>(kept.begin(), kept.end()).size(), 10u);
}

TEST(Calls, AnAnswerThatSaysTheWrongThingIsAnError) {
  for (const Workload workload : {Workload::kTxn, Workload::kRange}) {
    for (const bool good : {true, false}) {
      Options options = Small();
      options.workload = workload;
      options.expect_found = true;
      options.total = 100;
      LoadWorld world(options);
      world.server().txns_succeed = world.server().ranges_find = good;
      ASSERT_TRUE(world.Run());
      EXPECT_EQ(world.outcome().errors(), good ? 0u : 100u);
    }
  }
}

TEST(Calls, MixedLoadHasItsShares) {
  Options options = Small();
  options.workload = Workload::kMixed;
  options.total = 5000;
  LoadWorld world(options);
  ASSERT_TRUE(world.Run());
  EXPECT_NEAR(world.server().calls["/etcdserverpb.KV/Range"], 4500, 120);
  EXPECT_NEAR(world.server().calls["/etcdserverpb.KV/Put"], 500, 120);
}

}  // namespace
}  // namespace cairn::load::calls_test
