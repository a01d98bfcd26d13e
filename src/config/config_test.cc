#include "src/config/config.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <string>
#include <vector>

#include "src/cluster/datadir/identity.h"

namespace cairn::config::config_test {
namespace {

using ::testing::Contains;
using ::testing::ElementsAre;
using ::testing::HasSubstr;
using ::testing::Not;

using Strings = std::vector<std::string>;

Result<Config> Make(const Strings& arguments) {
  auto values = ReadFlags(ProcessFlags(), arguments, {});
  if (!values.ok()) return values.status();
  return MakeConfig(*values);
}

Config Good(const Strings& arguments) {
  auto config = Make(arguments);
  EXPECT_TRUE(config.ok()) << config.status();
  if (!config.ok()) return {};
  EXPECT_TRUE(config->first_start.ok()) << config->first_start;
  return *config;
}

// Includes errors that only matter to a member without data.
std::string ErrorOf(const Strings& arguments) {
  auto config = Make(arguments);
  const Status wrong = config.ok() ? config->first_start : config.status();
  EXPECT_EQ(wrong.code(), StatusCode::kInvalidArgument);
  EXPECT_THAT(wrong.message(), Not(HasSubstr("\n")));
  return wrong.message();
}

const Strings kMember1 = {"--name=m1",
                          "--listen-peer-urls=http://127.0.0.1:2380",
                          "--initial-advertise-peer-urls=http://127.0.0.1:2380",
                          "--listen-client-urls=http://127.0.0.1:2379",
                          "--advertise-client-urls=http://127.0.0.1:2379",
                          "--initial-cluster=m2=http://127.0.0.1:22380,m1=http://127.0.0.1:2380"};

Strings Member1And(const Strings& more) {
  Strings all = kMember1;
  all.insert(all.end(), more.begin(), more.end());
  return all;
}

TEST(Config, DefaultsAreEtcds) {
  const Config config = Good({});
  EXPECT_EQ(config.name, "default");
  EXPECT_EQ(config.data_dir, "default.etcd");
  EXPECT_EQ(config.wal_dir, "default.etcd/member/wal");
  EXPECT_THAT(TextsOf(config.listen_client_urls), ElementsAre("http://localhost:2379"));
  EXPECT_EQ(datadir::ToString(config.initial_cluster), "default=http://localhost:2380");
  EXPECT_EQ(config.initial_cluster_token, "etcd-cluster");
  EXPECT_EQ(config.heartbeat_interval, env::milliseconds(100));
  EXPECT_EQ(config.election_timeout, env::milliseconds(1000));
  EXPECT_TRUE(config.pre_vote);
  EXPECT_EQ(config.max_concurrent_streams, 4294967295u);
  EXPECT_EQ(config.grpc_keepalive_interval, env::seconds(7200));
  EXPECT_EQ(config.grpc_keepalive_timeout, env::seconds(20));
  EXPECT_EQ(config.log.level, log::Level::kInfo);
  EXPECT_THAT(config.log.outputs, ElementsAre("stderr"));
  EXPECT_FALSE(config.name_given);
  EXPECT_FALSE(config.initial_cluster_given);
}

TEST(Config, FoldersAreWrittenInOneWayAndTheLogIsNotAmongTheStoresFiles) {
  const Config config = Good({"--data-dir=/d//x/", "--wal-dir=/w/./"});
  EXPECT_EQ(config.data_dir, "/d/x");
  EXPECT_EQ(config.wal_dir, "/w");
  for (const char* good : {"/d/wal", "/d/member/wal", "/d/member/wal/", "/d2", "/d/members"}) {
    Good({"--data-dir=/d", "--wal-dir=" + std::string(good)});
  }
  for (const char* bad :
       {"/d/member/store", "/d/member", "/d//member/store/1", "/d/member/wal/x"}) {
    EXPECT_THAT(ErrorOf({"--data-dir=/d/", "--wal-dir=" + std::string(bad)}),
                HasSubstr("the member's own files"))
        << bad;
  }
  for (const char* bad : {"/d/m1", "/d/m1/", "/d", "/"}) {
    EXPECT_THAT(ErrorOf({"--data-dir=/d/m1", "--wal-dir=" + std::string(bad)}),
                HasSubstr("the data directory, or a folder above it"))
        << bad;
  }
}

TEST(Config, LeadersLeasesAndElections) {
  const Config off = Good({});
  EXPECT_EQ(off.election_delay, env::Duration(0));
  EXPECT_FALSE(off.leader_lease);
  EXPECT_EQ(off.leader_lease_drift_percent, 10u);
  const Config on = Good({"--election-delay=500", "--leader-lease", "--leader-lease-drift=25"});
  EXPECT_EQ(on.election_delay, env::milliseconds(500));
  EXPECT_TRUE(on.leader_lease);
  EXPECT_EQ(on.leader_lease_drift_percent, 25u);
  EXPECT_THAT(ErrorOf({"--leader-lease-drift=91"}), HasSubstr("leader-lease-drift"));
}

TEST(Config, AWholeMember) {
  const Config config = Good(kMember1);
  EXPECT_EQ(config.data_dir, "m1.etcd");
  ASSERT_EQ(config.initial_cluster.size(), 2u);
  const membership::Member& own =
      config.initial_cluster[config.initial_cluster[0].name == "m1" ? 0 : 1];
  EXPECT_EQ(own.id, config.self);
  EXPECT_THAT(own.peer_urls, ElementsAre("http://127.0.0.1:2380"));
  EXPECT_NE(config.cluster, ClusterId());
  EXPECT_TRUE(config.initial_cluster_given);
}

TEST(Config, TheClusterFollowsNameAndPeerUrlsWhenNotGiven) {
  const Config config = Good({"--name=a", "--initial-advertise-peer-urls=http://10.0.0.1:7"});
  EXPECT_EQ(datadir::ToString(config.initial_cluster), "a=http://10.0.0.1:7");
}

TEST(Config, LocalhostIsTheSamePlaceAsItsAddress) {
  Good({"--name=a", "--initial-advertise-peer-urls=http://localhost:7",
        "--initial-cluster=a=http://127.0.0.1:7"});
}

TEST(Config, SeveralUrls) {
  const Config config = Good({"--name=a", "--initial-advertise-peer-urls=http://b:2,http://a:1",
                              "--initial-cluster=a=http://a:1,a=http://b:2",
                              "--listen-client-http-urls=http://127.0.0.1:9",
                              "--listen-metrics-urls=http://0.0.0.0:10"});
  EXPECT_THAT(TextsOf(config.advertise_peer_urls), ElementsAre("http://a:1", "http://b:2"));
  EXPECT_THAT(TextsOf(config.listen_client_urls),
              ElementsAre("http://localhost:2379", "http://127.0.0.1:9"));
  EXPECT_THAT(TextsOf(config.listen_metrics_urls), ElementsAre("http://0.0.0.0:10"));
}

// etcdctl member add prints it like this while another added member has not started yet.
TEST(Config, AMemberOfAnExistingClusterMayHaveNoName) {
  const Config config = Good({"--name=a", "--initial-advertise-peer-urls=http://a:1",
                              "--initial-cluster-state=existing",
                              "--initial-cluster==http://c:3,a=http://a:1,=http://d:4"});
  EXPECT_EQ(config.initial_cluster.size(), 3u);
}

TEST(Config, ContradictionsInTheClusterAreSaid) {
  EXPECT_THAT(ErrorOf(Member1And({"--name=m3"})),
              HasSubstr("does not name this member: add \"m3=http"));
  EXPECT_THAT(ErrorOf(Member1And({"--initial-advertise-peer-urls=http://127.0.0.1:1"})),
              HasSubstr("make them equal"));
  EXPECT_THAT(
      ErrorOf(Member1And({"--initial-cluster=m1=http://127.0.0.1:2380,m2=http://127.0.0.1:2380"})),
      HasSubstr("twice, for \"m1\" and \"m2\""));
  for (const std::string bad : {"m1", "m1=", "=http://a:1"}) {
    EXPECT_THAT(ErrorOf(Member1And({"--initial-cluster=" + bad})), HasSubstr("--initial-cluster: "))
        << bad;
  }
  EXPECT_THAT(ErrorOf(Member1And({"--initial-cluster="})), HasSubstr("name=http://host:port"));
  EXPECT_THAT(ErrorOf(Member1And({"--initial-cluster-state=old"})),
              HasSubstr("new, existing or auto"));
  EXPECT_THAT(ErrorOf({"--discovery=http://x/y"}), HasSubstr("--initial-cluster"));
  EXPECT_THAT(ErrorOf({"--discovery-endpoints=http://x:1"}), HasSubstr("--initial-cluster"));
  EXPECT_THAT(ErrorOf({"--proxy=on"}), HasSubstr("no proxy mode"));
}

// As templates and two editors of one file write them.
TEST(Config, EmptyAndRepeatedEntriesDoNotCount) {
  const std::string own = "m1=http://127.0.0.1:2380", other = "m2=http://127.0.0.1:22380";
  const Config plain = Good(kMember1);
  for (const std::string& list : {own + "," + other + ",", "," + own + ", " + other,
                                  own + "," + own + "," + other + ",m1=http://localhost:2380/"}) {
    const Config config = Good(Member1And({"--initial-cluster=" + list}));
    EXPECT_EQ(config.initial_cluster, plain.initial_cluster) << list;
    EXPECT_EQ(config.cluster, plain.cluster) << list;
  }
  const Config twice = Good({"--listen-client-urls=http://127.0.0.1:1,http://localhost:1/",
                             "--advertise-client-urls=http://a:1,http://a:1,",
                             "--listen-client-http-urls=http://127.0.0.1:1"});
  EXPECT_THAT(TextsOf(twice.listen_client_urls), ElementsAre("http://127.0.0.1:1"));
  EXPECT_THAT(TextsOf(twice.advertise_client_urls), ElementsAre("http://a:1"));
}

TEST(Config, ANameAndItsAddressAreOnePlace) {
  const Strings arguments = {"--name=m1", "--initial-advertise-peer-urls=http://10.0.0.1:2380",
                             "--initial-cluster=m1=http://node1:2380"};
  EXPECT_THAT(ErrorOf(arguments), HasSubstr("make them equal"));
  const auto config = MakeConfig(
      *ReadFlags(ProcessFlags(), arguments, {}),
      [](const std::string& host) { return host == "node1" ? Strings{"10.0.0.1"} : Strings(); });
  ASSERT_TRUE(config.ok()) << config.status();
  EXPECT_TRUE(config->first_start.ok()) << config->first_start;
  EXPECT_EQ(datadir::ToString(config->initial_cluster), "m1=http://node1:2380");
}

TEST(Config, MessagesSayWhereTheValueIs) {
  const auto file =
      ReadConfigFile(ProcessFlags(), "name: m1\nlisten-peer-urls: http://a b:1\n", "f.yml");
  ASSERT_TRUE(file.ok()) << file.status();
  EXPECT_THAT(MakeConfig(*file).status().message(), HasSubstr("f.yml, line 2: listen-peer-urls: "));
  const auto variable =
      ReadFlags(ProcessFlags(), {}, std::vector<std::string>{"ETCD_LOG_LEVEL=loud"});
  EXPECT_THAT(MakeConfig(*variable).status().message(), HasSubstr("ETCD_LOG_LEVEL=\"loud\""));
}

TEST(Config, BadUrlsAreSaid) {
  for (const std::string bad :
       {"127.0.0.1:2380", "ftp://127.0.0.1:1", "http://127.0.0.1", "http://127.0.0.1:http",
        "http://127.0.0.1:65536", "http://127.0.0.1:1/path", "http://u:p@127.0.0.1:1",
        "http://::1:2", "http://[::1]", "unix://", "", "http://a b:1", "http://:1"}) {
    EXPECT_THAT(ErrorOf({"--listen-peer-urls=" + bad}), HasSubstr("--listen-peer-urls: bad URL"))
        << bad;
  }
  EXPECT_THAT(ErrorOf({"--listen-peer-urls=https://127.0.0.1:1"}), HasSubstr("asks for TLS"));
  EXPECT_THAT(ErrorOf({"--listen-peer-urls=http://example.com:1"}), HasSubstr("IP address"));
  EXPECT_THAT(ErrorOf({"--listen-client-urls=http://127.0.0.1:1"}),
              HasSubstr("--advertise-client-urls"));
}

// The id that etcd's users know.
TEST(Config, TheMembersIdIsThatOfEtcd) {
  const Config config =
      Good({"--name=default", "--initial-advertise-peer-urls=http://localhost:2380"});
  EXPECT_EQ(log::Hex(config.self.value), "8e9e05c52164694d");
}

// 0 would ping every client all the time, or drop it while its answer is on the way.
TEST(Config, OneKeepaliveTimeOfZeroLeavesBothToGrpc) {
  for (const auto& [interval, timeout] :
       {std::pair("0s", "3s"), std::pair("3s", "0s"), std::pair("0s", "0s")}) {
    const Config config = Good({std::string("--grpc-keepalive-interval=") + interval,
                                std::string("--grpc-keepalive-timeout=") + timeout});
    EXPECT_EQ(config.grpc_keepalive_interval, env::seconds(7200));
    EXPECT_EQ(config.grpc_keepalive_timeout, env::seconds(20));
  }
  const Config config = Good({"--grpc-keepalive-interval=10s", "--grpc-keepalive-timeout=3s"});
  EXPECT_EQ(config.grpc_keepalive_interval, env::seconds(10));
  EXPECT_EQ(config.grpc_keepalive_timeout, env::seconds(3));
}

TEST(Config, TimesHaveBounds) {
  EXPECT_THAT(ErrorOf({"--election-timeout=499"}), HasSubstr("at least 500 ms"));
  EXPECT_THAT(ErrorOf({"--election-timeout=50001"}), HasSubstr("1 to 50000"));
  EXPECT_THAT(ErrorOf({"--heartbeat-interval=0"}), HasSubstr("1 to 50000"));
  EXPECT_THAT(ErrorOf({"--heartbeat-interval=-1"}), HasSubstr("1 to 50000"));
  EXPECT_THAT(ErrorOf({"--grpc-keepalive-timeout=-1s"}), HasSubstr("below zero"));
  EXPECT_EQ(Good({"--heartbeat-interval=20", "--election-timeout=100"}).election_timeout,
            env::milliseconds(100));
}

TEST(Config, TheQuotaMayBeOff) {
  EXPECT_EQ(Good({"--quota-backend-bytes=-1"}).quota_backend_bytes, -1);
}

// etcd accepts these command lines.
TEST(Config, ZeroIsTheDefault) {
  const Config config =
      Good({"--max-concurrent-streams=0", "--snapshot-count=0", "--snapshot-catchup-entries=0"});
  EXPECT_EQ(config.max_concurrent_streams, 4294967295u);
  EXPECT_EQ(config.snapshot_count, std::nullopt);
  EXPECT_EQ(config.snapshot_catchup_entries, std::nullopt);
}

TEST(Config, AutoCompaction) {
  const auto period = [](const std::string& retention) {
    return Good({"--auto-compaction-retention=" + retention}).auto_compaction.period;
  };
  EXPECT_FALSE(Good({}).auto_compaction.on());
  EXPECT_FALSE(Good({"--auto-compaction-retention=0"}).auto_compaction.on());
  EXPECT_EQ(period("2"), std::chrono::hours(2));
  EXPECT_EQ(period("90m"), std::chrono::minutes(90));
  EXPECT_EQ(Good({"--auto-compaction-mode=revision", "--auto-compaction-retention=1000"})
                .auto_compaction.keep_revisions,
            1000);
  // etcd takes the nanoseconds as the number.
  const Config odd = Good({"--auto-compaction-mode=revision", "--auto-compaction-retention=5m"});
  EXPECT_EQ(odd.auto_compaction.keep_revisions, 300'000'000'000);
  EXPECT_THAT(odd.warnings, Contains(HasSubstr("give a number")));
  EXPECT_THAT(ErrorOf({"--auto-compaction-retention=-1"}), HasSubstr("whole number"));
  EXPECT_THAT(ErrorOf({"--auto-compaction-retention=-1h"}), HasSubstr("whole number"));
  EXPECT_THAT(ErrorOf({"--auto-compaction-retention=soon"}), HasSubstr("whole number"));
  EXPECT_THAT(ErrorOf({"--auto-compaction-retention=9999999"}), HasSubstr("too many hours"));
  EXPECT_THAT(ErrorOf({"--auto-compaction-mode=daily"}), HasSubstr("periodic or revision"));
}

TEST(Config, Logging) {
  EXPECT_EQ(Good({"--log-level=panic"}).log.level, log::Level::kError);
  EXPECT_EQ(Good({"--log-level=WARN"}).log.level, log::Level::kWarn);
  EXPECT_EQ(Good({"--debug"}).log.level, log::Level::kDebug);
  EXPECT_THAT(Good({"--log-outputs=default,stderr,/x"}).log.outputs, ElementsAre("/x", "stderr"));
  EXPECT_EQ(Good({"--log-format=console"}).log.format, LogFormat::kConsole);
  EXPECT_THAT(ErrorOf({"--log-level=loud"}), HasSubstr("debug, info"));
  EXPECT_THAT(ErrorOf({"--log-format=xml"}), HasSubstr("json or console"));
  EXPECT_THAT(Good({"--log-outputs=stdout, "}).log.outputs, ElementsAre("stdout"));
  EXPECT_THAT(ErrorOf({"--log-outputs=,"}), HasSubstr("--log-outputs is empty"));
}

TEST(Config, LogRotation) {
  const auto with = [](const std::string& json) {
    return Good({"--log-outputs=/x", "--data-dir=d", "--enable-log-rotation",
                 "--log-rotation-config-json=" + json});
  };
  EXPECT_FALSE(Good({}).log.rotation);
  const Config config = with(R"({"maxsize":5,"MaxAge": 7, "maxbackups": 3, "compress": false})");
  EXPECT_TRUE(config.warnings.empty());
  EXPECT_EQ(config.log.rotation->max_bytes, 5u << 20);
  EXPECT_EQ(config.log.rotation->max_age_days, 7u);
  EXPECT_EQ(config.log.rotation->max_backups, 3u);
  for (const char* json : {"{", "7", R"({"maxsize":-1})", R"({"maxsize":[1]})", R"({"size":1})",
                           R"({"compress":true})"}) {
    EXPECT_THAT(with(json).warnings, ElementsAre(HasSubstr("is ignored"))) << json;
    EXPECT_EQ(with(json).log.rotation->max_bytes, 100u << 20) << json;
  }
  EXPECT_THAT(Good({"--data-dir=d", "--enable-log-rotation"}).warnings,
              ElementsAre(HasSubstr("has no file")));
}

TEST(Config, NamesThatDoNotFitIntoInitialClusterAreRefused) {
  EXPECT_THAT(ErrorOf({"--name=a=b"}), HasSubstr("comma or an equals"));
  EXPECT_THAT(ErrorOf({"--name="}), HasSubstr("empty"));
}

TEST(Config, Origins) {
  // etcd allows all origins by default. Here it must be requested.
  EXPECT_THAT(Good({}).cors_origins, ElementsAre());
  EXPECT_THAT(Good({"--cors=*"}).cors_origins, ElementsAre("*"));
  EXPECT_THAT(Good({"--cors=http://a.example, http://b.example"}).cors_origins,
              ElementsAre("http://a.example", "http://b.example"));
}

TEST(Config, HostsThatRequestsMayName) {
  EXPECT_THAT(Good({}).allowed_hosts, ElementsAre());
  EXPECT_THAT(Good({"--host-whitelist="}).allowed_hosts, ElementsAre());
  EXPECT_THAT(Good({"--host-whitelist=a.example,*"}).allowed_hosts, ElementsAre());
  EXPECT_THAT(Good({"--host-whitelist=a.example, ::1"}).allowed_hosts,
              ElementsAre("a.example", "::1"));
}

}  // namespace
}  // namespace cairn::config::config_test
