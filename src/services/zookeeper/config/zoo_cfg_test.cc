#include "src/services/zookeeper/config/zoo_cfg.h"

#include "src/services/zookeeper/config/zookeeper_harness.h"

namespace cairn::config::zoo_cfg_test {
namespace {

using Strings = std::vector<std::string>;

// The error or the doubt that keeps a new member from starting. Empty: it starts.
std::string Refusal(const Result<Made>& config) {
  if (!config.ok()) return config.status().message();
  return config->doubts.empty() ? config->first_start.message() : config->doubts[0];
}

TEST(ZooCfg, IsReadAsPeopleWriteIt) {
  const Made config = *Make({"--data-dir=d", "--zookeeper-max-connections-per-address=7"},
                            {{"zoo.cfg",
                              "\xEF\xBB\xBF# comment \\\r\ntickTime = 500  \r\n  ! comment\n"
                              "clientPort: 1\rclientPort 2182 # the last one counts\n"
                              "clientPortAddress=\\:\\:\\u0031\nmaxClientCnxns=0\ninitLimit=5\n"
                              "4lw.commands.whitelist=stat, \\\n   ruok\nminSessionTimeout=-1\n"
                              "zookeeper.extendedTypesEnabled=False\njute.maxbuffer=0x400000\n"
                              "dataDir=/z\ndataLogDir=\nskipACL=no\nadmin.serverPort=81"}});
  const ZooKeeperConfig& read = config.zookeeper;
  EXPECT_EQ(Addresses(read.listen_urls), "[::1]:2182");
  EXPECT_EQ(Addresses(read.admin_urls), "0.0.0.0:81");
  EXPECT_EQ(read.options.min_session_timeout, env::seconds(1));
  EXPECT_EQ(read.options.max_session_timeout, env::seconds(10));
  EXPECT_EQ(read.options.max_connections_per_address, 7u);
  EXPECT_EQ(read.options.max_frame_bytes, 4u << 20);
  EXPECT_FALSE(read.options.ttl_nodes);
  EXPECT_EQ(Join(read.admin.words, " "), "stat ruok");
  EXPECT_EQ(Join(config.warnings, "|"), "zoo.cfg: these keys have no effect: dataDir, initLimit");
  EXPECT_TRUE(config.doubts.empty());
}

TEST(ZooCfg, MayHaveQuotesOtherCapitalsAndUtf16) {
  std::string wide = "\xFF\xFE";
  for (const char c : std::string("ClientPort=\"7\"\r\nmaxclientcnxns='-1'\r\n")) wide += {c, '\0'};
  const Made config = *Make({}, {{"zoo.cfg", wide}});
  EXPECT_EQ(Addresses(config.zookeeper.listen_urls), "0.0.0.0:7");
  EXPECT_EQ(config.zookeeper.options.max_connections_per_address, 0u);
}

TEST(ZooCfg, MayNameTheHostToListenOn) {
  const Files files{{"zoo.cfg", "dataDir=/z\nserver.1=zk1:2888:3888;zk1:2181"},
                    {"/z/myid", "01\r\nonly the first line counts"}};
  EXPECT_EQ(Addresses(Make({}, files)->zookeeper.listen_urls), "zk1:2181");
}

TEST(ZooCfg, ASingleServerNeedsNoNumberInMyid) {
  const Files files{{"zoo.cfg", "dataDir=/z\nclientPort=1"}, {"/z/myid", "put a number here\n"}};
  EXPECT_EQ(Make({}, files)->zookeeper.options.server_id, 0);
}

// ---- The keys of ZooKeeper's manual ----

const std::string kProviders = "org.apache.zookeeper.server.auth.";
const std::string kPrometheus =
    "metricsProvider.className=org.apache.zookeeper.metrics.prometheus.PrometheusMetricsProvider";
const std::string kWithTls = "\nsecureClientPort=2\nssl.clientAuth=none";

// Runs `check` with the lines as they are, and with "zookeeper." before the first.
void ForBothSpellings(const std::string& lines,
                      absl::FunctionRef<void(const Result<Made>&, const FlagValues&)> check) {
  for (const std::string prefix : {"", "zookeeper."}) {
    SCOPED_TRACE(prefix + lines);
    FlagValues flags;
    const Result<Made> config =
        Make({"--data-dir=d", "--auto-tls", "--listen-peer-urls=http://127.0.0.1:2380"},
             {{"zoo.cfg", "clientPort=1\n" + prefix + lines}}, &flags);
    check(config, flags);
  }
}

TEST(ZooCfgKeys, TheseWork) {
  const std::string sha256 = "a:" + std::string(43, 'A') + "=";
  // clang-format off
  const Files flags{
      {"4lw.commands.whitelist=*", "zookeeper-words=*"},
      {"admin.commandURL=/c", "zookeeper-admin-path=/c"},
      {"admin.enableServer=true", "listen-zookeeper-admin-urls=http://0.0.0.0:8080"},
      {"admin.forceHttps=true\nadmin.serverPort=3", "listen-zookeeper-admin-urls=https://0.0.0.0:3"},
      {"admin.portUnification=true\nadmin.serverPort=3", "listen-zookeeper-admin-urls=tls+plain://0.0.0.0:3"},
      {"admin.serverAddress=::1\nadmin.serverPort=3", "listen-zookeeper-admin-urls=http://[::1]:3"},
      {"admin.snapshot.enabled=false\nadmin.restore.enabled=false", "zookeeper-admin-pages-off=snapshot,restore"},
      {"authProvider.1=" + kProviders + "EnsembleAuthenticationProvider\nensembleAuthName=a, b", "zookeeper-ensemble-names=a,b"},
      {"client.portUnification=true\nssl.clientAuth=none", "listen-zookeeper-urls=tls+plain://0.0.0.0:1"},
      {"clientPortAddress=10.0.0.1", "listen-zookeeper-urls=10.0.0.1:1"},
      {"DigestAuthenticationProvider.digestAlg=SHA3-256", "zookeeper-digest-algorithm=SHA3-256"},
      {"DigestAuthenticationProvider.enabled=false", "zookeeper-digest-algorithm=none"},
      {"DigestAuthenticationProvider.superDigest=" + sha256 + "\nDigestAuthenticationProvider.digestAlg=SHA-256", "zookeeper-super-digest=" + sha256},
      {"enforce.auth.enabled=true\nenforce.auth.schemes=digest,ip", "zookeeper-require-schemes=digest,ip"},
      {"enforceQuota=true", "zookeeper-enforce-quota=true"},
      {"extendedTypesEnabled=false", "zookeeper-ttl-nodes=false"},
      {"jute.maxbuffer=31457280", "zookeeper-max-frame-bytes=31457280"},
      {"maxClientCnxns=5", "zookeeper-max-connections-per-address=5"},
      {"maxCnxns=5", "zookeeper-max-connections=5"},
      {"maxSessionTimeout=9000", "zookeeper-max-session-timeout=9000ms"},
      {kPrometheus, "listen-metrics-urls=http://0.0.0.0:7000"},
      {"metricsProvider.httpHost=::1\nmetricsProvider.httpPort=3\n" + kPrometheus, "listen-metrics-urls=http://[::1]:3"},
      {"metricsProvider.httpsPort=3\nmetricsProvider.ssl.need.client.auth=false\n" + kPrometheus, "listen-metrics-urls=https://0.0.0.0:3"},
      {"minSessionTimeout=9000", "zookeeper-min-session-timeout=9000ms"},
      {"reconfigEnabled=true", "zookeeper-reconfig=true"},
      {"sasl.serverconfig=Own", "zookeeper-jaas-section=Own"},
      {"secureClientPortAddress=10.0.0.1" + kWithTls, "listen-zookeeper-urls=0.0.0.0:1,tls://10.0.0.1:2"},
      {"skipACL=yes", "zookeeper-skip-acl=true"},
      {"ssl.ciphersuites=TLS_AES_128_GCM_SHA256" + kWithTls, "tls-min-version=TLS1.3"},
      {"ssl.ciphersuites=SSL_RSA_WITH_RC4_128_MD5,TLS_ECDHE_RSA_WITH_AES_128_GCM_SHA256" + kWithTls, "cipher-suites=TLS_ECDHE_RSA_WITH_AES_128_GCM_SHA256"},
      {"ssl.enabledProtocols=TLSv1.3" + kWithTls, "tls-min-version=TLS1.3"},
      {"superUser=a\nsuperUser.x=b", "zookeeper-super-users=a,b"},
      {"tickTime=500", "zookeeper-tick-time=500ms"},
      {"X509AuthenticationProvider.superUser=CN=a,O=b", "zookeeper-super-subject=CN=a,O=b"},
      {"znode.container.checkIntervalMs=5", "zookeeper-sweep-interval=5ms"},
      {"znode.container.maxNeverUsedIntervalMs=5", "zookeeper-unused-container-age=5ms"}};
  // clang-format on
  for (const auto& row : flags) {
    ForBothSpellings(row.first, [&](const Result<Made>& config, const FlagValues& made) {
      ASSERT_EQ(Refusal(config), "");
      const std::string flag = row.second.substr(0, row.second.find('='));
      EXPECT_EQ(flag + "=" + std::string(made.Get(flag)), row.second);
      EXPECT_EQ(Join(config->warnings, "|").find("no effect"), std::string::npos);
    });
  }
}

TEST(ZooCfgKeys, TheseAreRefusedByName) {
  for (const std::string& lines :
       Strings{"admin.needClientAuth=true\nadmin.forceHttps=true\nadmin.serverPort=2",
               "authProvider.1=com.example.Own",
               "authProvider.1=" + kProviders + "SASLAuthenticationProvider",
               "client.portUnification=true",
               "DigestAuthenticationProvider.digestAlg=MD2",
               "enforce.auth.enabled=true",
               "enforce.auth.enabled=ture",
               "enforce.auth.schemes=own\nenforce.auth.enabled=true",
               "java.security.auth.login.config=/j",
               "metricsProvider.httpsPort=3\n" + kPrometheus,
               "quorum.auth.learnerRequireSasl=true",
               "quorum.auth.serverRequireSasl=true",
               "requireClientAuthScheme=sasl",
               "SASLAuthenticationProvider.superPassword=x",
               "secureClientPort=2",
               "server.1=::1:2888:3888",
               "server.1=a:2888:3888:spectator",
               "sessionRequireClientSASLAuth=true",
               "ssl.authProvider=own" + kWithTls,
               "ssl.clientHostnameVerification=true" + kWithTls,
               "ssl.context.supplier.class=Own" + kWithTls,
               "ssl.crl=true" + kWithTls,
               "ssl.ocsp=true" + kWithTls,
               "sslQuorum=true",
               "superUser=a,b",
               "tickTime=2s"}) {
    ForBothSpellings(lines, [&](const Result<Made>& config, const FlagValues&) {
      ExpectIn(Refusal(config), "zoo.cfg, line 2: " + lines.substr(0, lines.find('=')));
    });
  }
}

TEST(ZooCfgKeys, TheseGetAWarningOfTheirOwn) {
  for (const std::string lines :
       {"allowSaslFailedClients=true", "audit.enable=true", "group.1=1:2:3",
        "kerberos.removeHostFromPrincipal=true", "kerberos.removeRealmFromPrincipal=true",
        "letAnySaslUserDoX=a", "localSessionsEnabled=true", "oraclePath=/o",
        "readonlymode.enabled=true", "skipACL=yes", "skipACL=true",
        "ssl.clientAuth=want\nsecureClientPort=2", "weight.1=2"}) {
    ForBothSpellings(lines, [&](const Result<Made>& config, const FlagValues&) {
      ASSERT_EQ(Refusal(config), "");
      ExpectIn(Join(config->warnings, "|"), "line 2: " + lines.substr(0, lines.find('=')));
      EXPECT_EQ(config->zookeeper.options.skip_acl, lines == "skipACL=yes");
    });
  }
}

TEST(ZooCfgKeys, OptionalCertificatesMustAgreeWithClientAuth) {
  const auto made = [](const std::string& line) {
    return Make({"--data-dir=d", "--cert-file=c", "--key-file=k", "--trusted-ca-file=ca",
                 "--client-cert-optional"},
                {{"zoo.cfg", "secureClientPort=2\n" + line}});
  };
  for (const std::string line : {"", "ssl.clientAuth=need"})
    ExpectIn(Refusal(made(line)), "write ssl.clientAuth=want");
  for (const std::string line : {"ssl.clientAuth=want", "ssl.clientAuth=none"}) {
    const Result<Made> config = made(line);
    ASSERT_EQ(Refusal(config), "");
    EXPECT_EQ(Join(config->warnings, "|").find("clientAuth"), std::string::npos);
  }
}

TEST(ZooCfgKeys, TheseAreHarmless) {
  constexpr std::string_view kKeys = R"(
    admin.idleTimeout, admin.rateLimiterIntervalInMS, advancedFlowControlEnabled, audit.impl.class,
    autopurge.purgeInterval, autopurge.snapRetainCount, bitHashCacheSize, client.certReload,
    clientPortListenBacklog, clientTcpKeepAlive, cnxTimeout, commitLogCount,
    commitProcessor.maxCommitBatchSize, commitProcessor.maxReadBatchSize,
    commitProcessor.numWorkerThreads, connectToLearnerMasterLimit, connectionDecreaseRatio,
    connectionDropDecrease, connectionDropIncrease, connectionFreezeTime, connectionMaxTokens,
    connectionTokenFillCount, connectionTokenFillTime, connection_throttle_global_session_weight,
    connection_throttle_local_session_weight, connection_throttle_renew_session_weight,
    connection_throttle_weight_enabled, dataDir, dataLogDir, digest.enabled, electionAlg,
    electionPortBindRetry, emulate353TTLNodes, enableEagerACLCheck,
    fastleader.maxNotificationInterval, fastleader.minNotificationInterval, fips-mode, flushDelay,
    follower.skipLearnerRequestToNextProcessor, forceSync,
    forward_learner_requests_to_commit_processor_disabled, fsync.warningthresholdms,
    globalOutstandingLimit, initLimit, IPAuthenticationProvider.usexforwardedfor,
    jute.maxbuffer.extrasize, kerberos.canonicalizeHostNames, largeRequestMaxBytes,
    largeRequestThreshold, leader.closeSocketAsync, leaderServes, learner.asyncSending,
    learner.closeSocketAsync, localSessionsUpgradingEnabled, maxBatchSize, maxConcurrentDiffSyncs,
    maxConcurrentSnapSyncs, maxGetChildrenResponseCacheSize, maxInProcessingDeadWatchers,
    maxResponseCacheSize, maxTimeToWaitForEpoch, maxWriteQueuePollTime, messageTracker.BufferSize,
    messageTracker.Enabled, metricsProvider.exportJvmInfo, multiAddress.enabled,
    multiAddress.reachabilityCheckEnabled, multiAddress.reachabilityCheckTimeoutMs,
    netty.server.earlyDropSecureConnectionHandshakes, nio.numSelectorThreads, nio.numWorkerThreads,
    observer.election.DelayMs, observer.reconnectDelayMs, observerMasterPort,
    outstandingHandshake.limit, peerType, portUnification, preAllocSize, quorum.auth.enableSasl,
    quorumCnxnTimeoutMs, quorumListenOnAllIPs, requestStaleConnectionCheck,
    requestStaleLatencyCheck, requestThrottleDropStale, requestThrottleLimit,
    requestThrottleStallTime, request_throttler.shutdownTimeout, serializeLastProcessedZxid.enabled,
    serverCnxnFactory, snapCount, snapSizeLimitInKb, snapshot.compression.method,
    snapshot.trust.empty, ssl.allowReverseDnsLookup, ssl.handshakeDetectionTimeoutMillis,
    ssl.hostnameVerification, ssl.keyStore.location, ssl.keyStore.password,
    ssl.keyStore.passwordPath, ssl.keyStore.type, ssl.protocol, ssl.quorum.keyStore.location,
    ssl.quorum.trustStore.location, ssl.sslProvider, ssl.trustStore.location,
    ssl.trustStore.password, ssl.trustStore.passwordPath, ssl.trustStore.type,
    sslQuorumReloadCertFiles, standaloneEnabled, syncEnabled, syncLimit, tcpKeepAlive,
    throttledOpWaitTime, txnLogSizeLimitInKb, watchManagerName, watcherCleanIntervalInSeconds,
    watcherCleanThreadsNum, watcherCleanThreshold, znode.container.maxPerMinute)";
  for (const std::string_view key : SplitList(kKeys)) {
    ForBothSpellings(std::string(key) + "=1", [&](const Result<Made>& config, const FlagValues&) {
      ASSERT_EQ(Refusal(config), "");
      ExpectIn(Join(config->warnings, "|"), "these keys have no effect: " + std::string(key));
    });
  }
}

TEST(ZooCfgKeys, ProtectedMembersNeedTheFlagsThatTheMessageNames) {
  const Files files{
      {"zoo.cfg", "clientPort=1\nsslQuorum=true\nquorum.auth.serverRequireSasl=true"}};
  Strings flags{"--listen-peer-urls=https://127.0.0.1:1", "--peer-cert-file=c",
                "--peer-key-file=k"};
  ExpectIn(Refusal(Make(flags, files)), "--peer-trusted-ca-file");
  flags.emplace_back("--peer-trusted-ca-file=a");
  EXPECT_EQ(Refusal(Make(flags, files)), "");
}

// ---- The lines server.N ----

TEST(ZooCfgServers, TheOwnLineSaysWhereToListenAndWhatClientsAreTold) {
  // clang-format off
  const Files places{
      {"a:2888\nclientPort=7", "0.0.0.0:7 told like others"},
      {"a:2888:3888;\nclientPort=7", "0.0.0.0:7 told like others"},
      {"a:2888:3888;7", "0.0.0.0:7 told 0.0.0.0:7"},
      {"a:2888:3888;7\nclientPortAddress=10.0.0.1", "10.0.0.1:7 told 10.0.0.1:7"},
      {"a:2888:3888:PARTICIPANT; a:7", "a:7 told a:7"},
      {"[::2]:2888:3888:participant;[::2]:7\nclientPort=7", "[::2]:7 told [::2]:7"},
      {"a:2888:3888|b:2889:3889;7", "0.0.0.0:7 told 0.0.0.0:7"},
      {"0.0.0.0:2888:3888;;a:8", "tls:a:8 told "},
      {"a:2888:3888;7;8", "0.0.0.0:7 tls:0.0.0.0:8 told "},
      {"a:2888:3888;7\nsecureClientPort=8", "0.0.0.0:7 tls:0.0.0.0:8 told "}};
  // clang-format on
  for (const auto& [line, expected] : places) {
    const Result<Made> config =
        Make({"--data-dir=d", "--auto-tls"},
             {{"zoo.cfg", "dataDir=/z\nssl.clientAuth=none\nserver.05000000000=" + line},
              {"/z/myid", "5000000000"}});
    ASSERT_EQ(Refusal(config), "") << line;
    const ZooKeeperConfig& read = config->zookeeper;
    const char* const unset = read.options.address_like_others ? "like others" : "?";
    EXPECT_EQ(Addresses(read.listen_urls) + " told " + read.advertise.value_or(unset), expected);
  }
}

TEST(ZooCfgServers, NoMemberStartsWithoutTheProtocol) {
  for (const std::string text : {"", "clientPort=0", "server.0=a:1:2;", "server.1=a:1:2;3"}) {
    ExpectIn(Refusal(Make({}, {{"zoo.cfg", text}})), "has no clientPort");
  }
  ExpectIn(Refusal(Make({"--listen-zookeeper-urls="}, {{"zoo.cfg", "clientPort=1"}})), "closed");
  ExpectIn(Refusal(Make({}, {{"zoo.cfg", "clientPort=1\nserver.0=a:1:2;3"}})), "differs");
}

Result<Made> MakeServer(int number, const std::string& servers, Strings flags = {}) {
  flags.emplace_back("--data-dir=d");
  return Make(flags, {{"zoo.cfg", "dataDir=/z\nclientPort=1\ndynamicConfigFile=more"},
                      {"more", servers},
                      {"/z/myid", std::to_string(number)}});
}

TEST(ZooCfgServers, FollowingTheAdviceMakesOneClusterOfTheVoters) {
  // clang-format off
  const Files clusters{
      {"server.1=a:1:2\nserver.2=[::2]:1:2\nserver.3=0.0.0.0:1:2:observer",
       "m1=http://a:2380,m2=http://[::2]:2380"},
      {"server.1=localhost:1:2\nserver.2=127.0.0.1:3:4\nserver.10=127.0.0.1:5:6",
       "m1=http://localhost:2380,m2=http://127.0.0.1:2390,m10=http://127.0.0.1:2400"},
      {"server.1=a:1:2|b:1:2\nserver.2=c:1:2|c:3:4\nserver.3=d:1:2\ngroup.1=1:2:3\nweight.3=0",
       "m1=http://a:2380,m1=http://b:2380,m2=http://c:2380"}};
  // clang-format on
  for (const auto& [servers, members] : clusters) {
    std::vector<Made> configs;
    for (const int number : {1, 2}) {
      const std::string advice = Refusal(MakeServer(number, servers));
      ExpectIn(advice, " --initial-cluster=" + members + " ");
      const auto words = Split(std::string_view(advice).substr(advice.find("--name")), ' ');
      const Result<Made> config = MakeServer(number, servers, {words.begin(), words.end()});
      ASSERT_EQ(Refusal(config), "") << advice;
      configs.push_back(*config);
    }
    EXPECT_EQ(configs[0].cluster, configs[1].cluster);
    EXPECT_NE(configs[0].self, configs[1].self);
    if (servers.find("localhost") == std::string::npos) continue;
    EXPECT_NE(configs[0].listen_client_urls[0].port, configs[1].listen_client_urls[0].port);
  }
}

TEST(ZooCfgServers, ThereIsNoAdviceThatWouldMislead) {
  const std::string servers = "server.1=0.0.0.0:1:2\nserver.2=b:1:2\nserver.3=c:1:2:observer";
  const std::string wildcard = Refusal(MakeServer(1, servers));
  ExpectIn(wildcard, "line 1: server.1");
  EXPECT_EQ(wildcard.find("--initial-cluster="), std::string::npos);
  ExpectIn(Refusal(MakeServer(3, servers + "\nserver.1=a:1:2")),
           "member add m3 --peer-urls=http://c:2380`");
  ExpectIn(Refusal(Make({}, {{"zoo.cfg", "clientPort=1\ndataDir=/z"}})), "import-zookeeper");
}

TEST(SettingsOfAnotherKind, AreNamed) {
  const std::string zoo = "# a comment\ntickTime=2000\nclientPort=2181\n";
  const std::string yaml = "name: m1\ndata-dir: /d\n";
  const std::string jaas = "Server {\n  a.DigestLoginModule required\n  user_a=\"b\";\n};";
  const Files advice{{zoo, "--zookeeper-config-file"},
                     {yaml, "as --config-file"},
                     {jaas, "--zookeeper-jaas-file"},
                     {"export ETCD_NAME=m1\n", "environment variables"},
                     {"-----BEGIN CERTIFICATE-----\nAAAA\n", "a certificate"}};
  for (const auto& [text, kind] : advice) {
    const std::string as_zoo = Refusal(Make({}, {{"zoo.cfg", text}}));
    const std::string as_jaas = Refusal(Make({"--zookeeper-jaas-file=f"}, {{"f", text}}));
    const std::string as_yaml = ReadConfigFile(Table(), text, "f").status().message();
    for (const auto& [own, message] : Files{{zoo, as_zoo}, {jaas, as_jaas}, {yaml, as_yaml}}) {
      ExpectIn(message.empty() ? "taken" : message, text == own ? "taken" : kind);
    }
  }
  ExpectIn(ReadConfigFile(Table(), "clientPort: 2181", "f")->doubts.at(0), "zoo.cfg");
}

}  // namespace
}  // namespace cairn::config::zoo_cfg_test
