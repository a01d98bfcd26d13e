#include "src/config/zookeeper_flags.h"

#include <gtest/gtest.h>

#include "src/base/text.h"
#include "src/config/config.h"
#include "src/config/zoo_cfg.h"

namespace cairn::config::zookeeper_flags_test {
namespace {

using Files = std::map<std::string, std::string>;

Result<Config> Make(std::vector<std::string> flags, const Files& files = {}) {
  const auto read = [&](const std::string& path) -> Result<std::string> {
    if (files.contains(path)) return files.at(path);
    return Status(StatusCode::kNotFound, path + ": no such file");
  };
  if (files.contains("zoo.cfg")) flags.emplace_back("--zookeeper-config-file=zoo.cfg");
  FlagValues values = *ReadFlags(flags, {});
  if (Status s = AddZooCfg(read, &values); !s.ok()) return s;
  Result<Config> config = MakeConfig(values);
  if (!config.ok()) return config;
  if (Status s = ReadSaslUsers(values, read, &config->zookeeper); !s.ok()) return s;
  return config;
}

std::string Addresses(const std::vector<membership::Url>& urls) {
  std::string text;
  for (const membership::Url& url : urls) text += (text.empty() ? "" : " ") + url.ToAddress().text;
  return text;
}

void ExpectIn(const std::string& text, const std::string& part) {
  EXPECT_NE(text.find(part), std::string::npos) << "no " << part << " in: " << text;
}

TEST(ZooKeeperFlags, AddressesMayBeWrittenInManyWays) {
  const Config config =
      *Make({"--auto-tls",
             "--listen-zookeeper-urls=10.0.0.1, :1,2,zk://[::1],TCP://localhost:3/,"
             "http://localhost:3,tls://10.0.0.1:4"});
  EXPECT_EQ(Addresses(config.zookeeper.listen_urls),
            "10.0.0.1:2181 0.0.0.0:1 0.0.0.0:2 [::1]:2181 localhost:3 tls:10.0.0.1:4");
  EXPECT_EQ(Make({"--advertise-zookeeper-url=tls://a:5"})->zookeeper.advertise, "a:5");
}

TEST(ZooKeeperFlags, WrongValuesSayWhatToDo) {
  for (const auto& [flag, advice] : Files{{"--listen-zookeeper-urls=udp://:1", "HOST:PORT"},
                                          {"--listen-zookeeper-urls=:70000", "HOST:PORT"},
                                          {"--listen-zookeeper-urls=tls://:1", "--cert-file"},
                                          {"--zookeeper-reads=fast", "linearizable or session"},
                                          {"--zookeeper-min-session-timeout=1m", "40000 ms"},
                                          {"--zookeeper-tick-time=0", "too short"},
                                          {"--zookeeper-super-digest=super:secret", "openssl"},
                                          {"--zookeeper-config-file=x", "no such file"},
                                          {"--zookeeper-require-sasl", "--zookeeper-jaas-file"}}) {
    ExpectIn(Make({flag}).status().message(), advice);
  }
  ExpectIn(Make({"--zookeeper-words=*"})->warnings.back(), "without --listen-zookeeper-urls");
}

TEST(ZooCfg, IsReadAsPeopleWriteIt) {
  const Config config = *Make({"--data-dir=d", "--zookeeper-max-connections-per-address=7"},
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
  const Config config = *Make({}, {{"zoo.cfg", wide}});
  EXPECT_EQ(Addresses(config.zookeeper.listen_urls), "0.0.0.0:7");
  EXPECT_EQ(config.zookeeper.options.max_connections_per_address, 0u);
}

TEST(ZooCfg, MayNameTheHostToListenOn) {
  const Files files{{"zoo.cfg", "dataDir=/z\nserver.1=zk1:2888:3888;zk1:2181"},
                    {"/z/myid", "01\r\n"}};
  EXPECT_EQ(Addresses(Make({}, files)->zookeeper.listen_urls), "zk1:2181");
}

TEST(ZooCfg, ASingleServerNeedsNoNumberInMyid) {
  const Files files{{"zoo.cfg", "dataDir=/z\nclientPort=1"}, {"/z/myid", "put a number here\n"}};
  EXPECT_EQ(Make({}, files)->zookeeper.options.server_id, 0);
}

TEST(ZooCfg, AnEnsembleNeedsFlagsForItsFolderAndItsMembers) {
  const Files files{{"zoo.cfg", "dataDir=/z\ndynamicConfigFile=more"},
                    {"more", "server.1=[::2]:2888:3888;2181\nserver.2=b:2888:3888:observer;2182"},
                    {"/z/myid", "2\n"}};
  const Config config = *Make({}, files);
  EXPECT_EQ(Addresses(config.zookeeper.listen_urls), "0.0.0.0:2182");
  EXPECT_EQ(config.zookeeper.options.server_id, 2);
  EXPECT_EQ(config.zookeeper.options.max_session_timeout, env::seconds(60));
  ASSERT_EQ(config.doubts.size(), 2u);
  ExpectIn(config.doubts[0], "import-zookeeper");
  ExpectIn(config.doubts[1], "--initial-cluster=m1=http://[::2]:2380,m2=http://b:2380 ");
  EXPECT_TRUE(Make({"--data-dir=d", "--initial-cluster=a=http://a:1"}, files)->doubts.empty());
}

TEST(ZooCfg, ProtectionIsNeverDroppedSilently) {
  for (const std::string line :
       {"skipACL=yes", "secureClientPort=2", "authProvider.1=com.example.Own", "tickTime=2s",
        "authProvider.1=org.apache.zookeeper.server.auth.SASLAuthenticationProvider",
        "enforce.auth.enabled=true", "enforce.auth.enabled=ture", "requireClientAuthScheme=sasl",
        "DigestAuthenticationProvider.enabled=false",
        "admin.needClientAuth=true\nadmin.forceHttps=true\nadmin.serverPort=2",
        "sessionRequireClientSASLAuth=true"}) {
    ExpectIn(Make({"--auto-tls"}, {{"zoo.cfg", "clientPort=1\n" + line}}).status().message(),
             "zoo.cfg, line 2: " + line.substr(0, line.find('=')));
  }
  const Files open{{"zoo.cfg", "clientPort=1\nsecureClientPort=2\nssl.clientAuth=none"}};
  EXPECT_EQ(Addresses(Make({"--auto-tls"}, open)->zookeeper.listen_urls),
            "0.0.0.0:1 tls:0.0.0.0:2");
}

TEST(Jaas, MayBeginWithAByteOrderMark) {
  const Files files{{"j", "\xEF\xBB\xBFServer { Module required user_a=b; };"}};
  EXPECT_EQ(Make({"--zookeeper-jaas-file=j"}, files)->zookeeper.options.sasl_users.at("a"), "b");
}

TEST(Jaas, UsersComeFromTheSectionServer) {
  const std::string text = R"(QuorumServer { Module required user_peer="x"; };
    Server{ Module required // user_old="x"
      /* user_older="x" */ user_a = "p\"//;{" user_b=plain; };)";
  const auto users = Make({"--zookeeper-jaas-file=j"}, {{"j", text}})->zookeeper.options.sasl_users;
  EXPECT_EQ(Files(users.begin(), users.end()), (Files{{"a", "p\"//;{"}, {"b", "plain"}}));
  ExpectIn(Make({"--zookeeper-jaas-file=j"}, {{"j", "Server { \""}}).status().message(),
           "user_NAME");
}

}  // namespace
}  // namespace cairn::config::zookeeper_flags_test
