#include "bench/load/watches.h"

#include <gtest/gtest.h>

#include "bench/load/fake_server.h"
#include "bench/load/report.h"

namespace cairn::load::watches_test {
namespace {

using testing::LoadWorld;

Options Watching() {
  Options o;
  o.workload = Workload::kWatch;
  o.connections = 3;
  o.watchers = 10;
  o.watches_per_stream = 2;
  o.seconds = 1;
  return o;
}

TEST(Watches, EveryWatcherGetsEveryPut) {
  LoadWorld world(Watching());
  ASSERT_TRUE(world.Run());
  const Outcome& o = world.outcome();
  ASSERT_TRUE(o.failed.ok()) << o.failed;
  const int puts = world.server().calls["/etcdserverpb.KV/Put"];
  EXPECT_GT(puts, 100);
  EXPECT_NEAR(static_cast<double>(o.latency.count()), puts * 10.0, 10);
  EXPECT_NEAR(o.figures.at("puts_per_second"), puts, 2);
  EXPECT_EQ(o.figures.at("watches"), 10);
  EXPECT_EQ(Refusal(o, world.options()), "");
}

TEST(Watches, OpenLoopPutsAtItsRateAndCountsAllTheirEvents) {
  Options options = Watching();
  options.rate = 200;
  LoadWorld world(options);
  ASSERT_TRUE(world.Run());
  EXPECT_EQ(world.outcome().latency.count(), 2000u);
  EXPECT_EQ(world.outcome().figures.at("puts_per_second"), 200);
}

TEST(Watches, ALostEventIsMissed) {
  Options options = Watching();
  options.rate = 200;
  LoadWorld world(options);
  world.server().events = [](size_t watcher, int64_t revision) {
    return watcher == 4 && revision % 50 == 0 ? std::vector<int64_t>{}
                                              : std::vector<int64_t>{revision};
  };
  ASSERT_TRUE(world.Run());
  EXPECT_EQ(world.outcome().figures.at("events_lost"), 4);
  EXPECT_NE(Refusal(world.outcome(), world.options()), "");
}

TEST(Watches, ADoubledEventFailsTheRun) {
  LoadWorld world(Watching());
  world.server().events = [](size_t watcher, int64_t revision) {
    return watcher == 4 && revision == 50 ? std::vector<int64_t>{revision, revision}
                                          : std::vector<int64_t>{revision};
  };
  ASSERT_TRUE(world.Run());
  EXPECT_EQ(world.outcome().failed.code(), StatusCode::kDataLoss);
}

TEST(Watches, ARevisionThatGoesBackFailsTheRun) {
  LoadWorld world(Watching());
  world.server().events = [](size_t watcher, int64_t revision) {
    return std::vector<int64_t>{watcher == 4 && revision == 50 ? 48 : revision};
  };
  ASSERT_TRUE(world.Run());
  EXPECT_EQ(world.outcome().failed.code(), StatusCode::kDataLoss);
}

TEST(Watches, IdleOnesAreOnKeysOfTheirOwn) {
  Options options = Watching();
  options.workload = Workload::kIdleWatch;
  options.hold_seconds = 1;
  LoadWorld world(options);
  ASSERT_TRUE(world.Run());
  EXPECT_TRUE(world.outcome().failed.ok()) << world.outcome().failed;
  EXPECT_EQ(world.outcome().figures.at("watches"), 10);
  EXPECT_EQ(Refusal(world.outcome(), world.options()), "");
}

TEST(Watches, NoWatchAtAllIsAFailure) {
  LoadWorld world(Watching());
  world.world().After(env::milliseconds(200), [&] {
    const auto& hosts = world.world().hosts();
    world.world().network().ResetBetween(*hosts[0], *hosts[1]);
  });
  ASSERT_TRUE(world.Run());
  EXPECT_EQ(world.outcome().failed.code(), StatusCode::kUnavailable);
}

}  // namespace
}  // namespace cairn::load::watches_test
