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

std::vector<membership::Url> Parsed(const std::vector<std::string>& texts) {
  std::vector<membership::Url> urls;
  urls.reserve(texts.size());
  for (const std::string& text : texts) urls.push_back(membership::ParseUrl(text).value());
  return urls;
}

TEST(EtcdFlags, AStoresPortFollowsTheClientPortAndNeverLosesItsTls) {
  const auto listens = [](const std::vector<std::string>& clients) {
    Common member;
    member.listen_client_urls = Parsed(clients);
    const auto urls = ListenUrlsOf({}, member, "a", 9);
    return urls.ok() ? membership::TextsOf(*urls) : std::vector{urls.status().message()};
  };
  EXPECT_THAT(listens({"http://127.0.0.1:1", "https://10.0.0.1:2", "https://[::1]:2"}),
              ElementsAre("https://10.0.0.1:9", "https://[::1]:9"));
  EXPECT_THAT(listens({"http://127.0.0.1:1", "http://localhost:2", "unix://socket"}),
              ElementsAre("http://127.0.0.1:9"));
  EXPECT_THAT(listens({"http://127.0.0.1:1", "http://0.0.0.0:2"}), ElementsAre("http://0.0.0.0:9"));
  EXPECT_THAT(listens({"unix://socket"}), ElementsAre(HasSubstr("Unix sockets")));
}

TEST(EtcdFlags, OnlyAnOpenPortIsAdvertisedAndAFlagTakesItsPlace) {
  const EtcdConfig config = Read({"--listen-store=b=http://10.0.0.1:7"});
  Common member;
  member.listen_client_urls = Parsed({"http://0.0.0.0:1"});
  member.advertise_client_urls = Parsed({"http://m1:1"});
  EXPECT_THAT(ClientUrlsOf(config, member, "a", 9), ElementsAre("http://m1:9"));
  EXPECT_THAT(ClientUrlsOf(config, member, "a", 0), ElementsAre());
  EXPECT_THAT(ClientUrlsOf(config, member, "b", 9), ElementsAre("http://10.0.0.1:7"));
  EXPECT_TRUE(ListenUrlsOf(config, member, "b", 9).value().empty());
}

}  // namespace
}  // namespace cairn::config::etcd_flags_test
