#include "src/services/etcd/config/etcd_flags.h"

#include <gmock/gmock.h>

#include "src/services/etcd/config/etcd_harness.h"

namespace cairn::config::etcd_flags_test {
namespace {

using ::testing::ElementsAre;
using ::testing::HasSubstr;

TEST(EtcdFlags, DefaultsAreEtcds) {
  const EtcdConfig config = Read({});
  EXPECT_EQ(config.limits.max_txn_ops, 128u);
  EXPECT_EQ(config.limits.max_request_bytes, 1572864u);
  EXPECT_EQ(config.limits.serializable_max_staleness, env::Duration(0));
  EXPECT_EQ(config.limits.quota_backend_bytes, int64_t{2} << 30);
  EXPECT_TRUE(config.json_gateway);
  EXPECT_FALSE(Read({"--enable-grpc-gateway=false"}).json_gateway);
}

TEST(EtcdFlags, LimitsHaveBounds) {
  EXPECT_THAT(ErrorOf("--max-request-bytes=0"), HasSubstr("out of range"));
  EXPECT_THAT(ErrorOf("--max-txn-ops=0"), HasSubstr("out of range"));
  EXPECT_THAT(ErrorOf("--serializable-max-staleness=99ms"), HasSubstr("at least the 100 ms"));
  EXPECT_EQ(Read({"--serializable-max-staleness=100ms"}).limits.serializable_max_staleness,
            env::milliseconds(100));
}

// etcd accepts this command line.
TEST(EtcdFlags, LimitsAboveOursAreCapped) {
  const auto config = Read({"--max-request-bytes=33554432", "--max-txn-ops=10240000"});
  EXPECT_EQ(config.limits.max_request_bytes, 16u << 20);
  EXPECT_EQ(config.limits.max_txn_ops, 1'000'000u);
  EXPECT_THAT(config.warnings, ElementsAre(HasSubstr("--max-txn-ops=10240000 is more than"),
                                           HasSubstr("--max-request-bytes=33554432 is more than")));
}

// The flag has had two names.
TEST(EtcdFlags, WatchProgressInterval) {
  EXPECT_EQ(Read({}).limits.watch_progress_interval, std::chrono::minutes(10));
  EXPECT_EQ(Read({"--watch-progress-notify-interval=5s"}).limits.watch_progress_interval,
            env::seconds(5));
  EXPECT_EQ(
      Read({"--experimental-watch-progress-notify-interval=5s"}).limits.watch_progress_interval,
      env::seconds(5));
  EXPECT_EQ(Read({"--watch-progress-notify-interval=0"}).limits.watch_progress_interval,
            std::chrono::minutes(10));
  EXPECT_EQ(Read({"--watch-progress-notify-interval=1ms"}).limits.watch_progress_interval,
            env::milliseconds(100));
  EXPECT_THAT(ErrorOf("--watch-progress-notify-interval=-1s"), HasSubstr("below zero"));
}

TEST(EtcdFlags, TheAddressesOfStoresAddUpAndFollowTheRulesOfTls) {
  const auto config = Read({"--listen-store=a=http://127.0.0.1:1", "--auto-tls",
                            "--listen-store=b=https://127.0.0.1:2"});
  EXPECT_EQ(config.listen_stores.size(), 2u);
  EXPECT_THAT(config.warnings, ElementsAre(HasSubstr("localhost:2379\" is served without TLS"),
                                           HasSubstr("127.0.0.1:1\" is served without TLS")));
  EXPECT_THAT(ErrorOf("--listen-store=b=https://127.0.0.1:2"), HasSubstr("asks for TLS"));
}

}  // namespace
}  // namespace cairn::config::etcd_flags_test
