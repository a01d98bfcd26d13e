#include "bench/load/login.h"

#include <gtest/gtest.h>

#include "bench/load/fake_server.h"
#include "bench/load/report.h"

namespace cairn::load::login_test {
namespace {

using env::milliseconds;
using testing::FakeServer;
using testing::LoadWorld;

constexpr char kAnnLogsIn[] = "/etcdserverpb.Auth/Authenticate ann:secret:1";

Options AsAnn() {
  Options o;
  o.user = "ann";
  o.password = "secret:1";
  o.connections = 2;
  o.streams = 5;
  o.seconds = 2;
  o.keys = 1000;
  return o;
}

TEST(Login, OneTokenServesAllConnections) {
  Options options = AsAnn();
  options.preload = 1000;
  LoadWorld world(options);
  world.server().token = "first";
  ASSERT_TRUE(world.Run());
  EXPECT_EQ(Refusal(world.outcome(), options), "");
  EXPECT_EQ(world.server().calls[kAnnLogsIn], 1);
}

TEST(Login, AStaleTokenIsRenewedAndItsCallsAreMadeAgain) {
  for (const double rate : {0.0, 1000.0}) {
    Options options = AsAnn();
    options.rate = rate;
    LoadWorld world(options);
    world.server().token = "first";
    world.world().After(milliseconds(700), [&] { world.server().token = "second"; });
    ASSERT_TRUE(world.Run());
    const Outcome& o = world.outcome();
    EXPECT_EQ(o.errors(), 0u);
    EXPECT_EQ(o.reconnects, 0u);
    EXPECT_EQ(world.server().calls[kAnnLogsIn], 2);
    if (rate > 0) {
      EXPECT_EQ(o.latency.count(), 2000u) << "no due call may be lost";
    }
  }
}

TEST(Login, ATokenThatOneMemberDoesNotKnowYetIsNoError) {
  Options options = AsAnn();
  options.total = 100;
  LoadWorld world(options);
  FakeServer& server = world.server();
  server.token = "first";
  server.check = [&](const std::string& method) {
    // Before the first answer arrives.
    if (method == kAuthenticate && server.token == "first") {
      world.world().After(server.service_time / 2, [&] { server.token = "second"; });
    }
    return OkStatus();
  };
  ASSERT_TRUE(world.Run());
  EXPECT_EQ(Refusal(world.outcome(), options), "");
  EXPECT_EQ(server.calls[kAnnLogsIn], 2);
}

TEST(Login, ItWaitsForALeaderButNotForAnotherPassword) {
  Options options = AsAnn();
  options.total = 10;
  for (const bool passes : {true, false}) {
    LoadWorld world(options);
    int n = 0;
    world.server().check = [&](const std::string& method) {
      if (method != kAuthenticate || ++n > 3) return OkStatus();
      return passes ? Status(StatusCode::kUnavailable, "etcdserver: no leader")
                    : Status(StatusCode::kInvalidArgument, "invalid user ID or password");
    };
    ASSERT_TRUE(world.Run());
    EXPECT_EQ(world.outcome().failed.ok(), passes);
    EXPECT_EQ(n, passes ? 4 : 1);
  }
}

TEST(Login, ALoadOfLogins) {
  Options options = AsAnn();
  options.workload = Workload::kLogin;
  options.rate = 500;
  LoadWorld world(options);
  ASSERT_TRUE(world.Run());
  EXPECT_EQ(world.outcome().latency.count(), 1000u);
  EXPECT_EQ(world.server().calls[kAnnLogsIn], 1002);  // with one for each new connection
}

TEST(Login, ALoadOfWrongPasswords) {
  Options options = AsAnn();
  options.workload = Workload::kLogin;
  options.total = 100;
  LoadWorld world(options);
  world.server().check = [](const std::string&) {
    return Status(StatusCode::kInvalidArgument, "invalid user ID or password");
  };
  ASSERT_TRUE(world.Run());
  EXPECT_TRUE(world.outcome().failed.ok());
  EXPECT_EQ(world.outcome().errors(), 100u);
}

TEST(Login, WatchesHaveAUserToo) {
  Options options = AsAnn();
  options.workload = Workload::kWatch;
  options.watchers = 10;
  LoadWorld world(options);
  world.server().token = "first";
  ASSERT_TRUE(world.Run());
  EXPECT_EQ(Refusal(world.outcome(), options), "");
}

}  // namespace
}  // namespace cairn::load::login_test
