#include "src/services/zookeeper/config/zookeeper_flags.h"

#include "src/services/zookeeper/config/zookeeper_harness.h"

namespace cairn::config::zookeeper_flags_test {
namespace {

TEST(ZooKeeperFlags, AddressesMayBeWrittenInManyWays) {
  const Made config = *Make({"--auto-tls",
                             "--listen-zookeeper-urls=10.0.0.1, :1,2,zk://[::1],TCP://localhost:3/,"
                             "http://localhost:3,tls://10.0.0.1:4,tls+plain://:5"});
  EXPECT_EQ(Addresses(config.zookeeper.listen_urls),
            "10.0.0.1:2181 0.0.0.0:1 0.0.0.0:2 [::1]:2181 localhost:3 tls:10.0.0.1:4 "
            "tls:or-plain:0.0.0.0:5");
  EXPECT_EQ(Make({"--advertise-zookeeper-url=tls://a:5"})->zookeeper.advertise, "a:5");
}

TEST(ZooKeeperFlags, WrongValuesSayWhatToDo) {
  for (const auto& [flag, advice] : Files{{"--listen-zookeeper-urls=udp://:1", "HOST:PORT"},
                                          {"--listen-zookeeper-urls=:70000", "HOST:PORT"},
                                          {"--listen-zookeeper-urls=tls://:1", "--cert-file"},
                                          {"--zookeeper-reads=fast", "linearizable or session"},
                                          {"--zookeeper-min-session-timeout=1m", "40000 ms"},
                                          {"--zookeeper-digest-algorithm=md5", "SHA-256"},
                                          {"--zookeeper-require-schemes=kerberos", "digest, ip"},
                                          {"--zookeeper-require-schemes=x509", "--trusted-ca-file"},
                                          {"--zookeeper-admin-pages-off=hash", "snapshot, restore"},
                                          {"--zookeeper-tick-time=0", "too short"},
                                          {"--zookeeper-super-digest=super:secret", "openssl"},
                                          {"--zookeeper-config-file=x", "no such file"},
                                          {"--zookeeper-require-sasl", "--zookeeper-jaas-file"}}) {
    ExpectIn(Make({flag}).status().message(), advice);
  }
  ExpectIn(Make({"--zookeeper-words=*"})->warnings.back(), "without --listen-zookeeper-urls");
}

TEST(ZooKeeperFlags, ARequestMustFitIntoTheLog) {
  const Made config =
      *Make({"--data-dir=d", "--listen-zookeeper-urls=1", "--zookeeper-max-frame-bytes=0x6400000"});
  EXPECT_EQ(config.zookeeper.options.max_frame_bytes, 31u << 20);
  ExpectIn(Join(config.warnings, "|"), "32505856 is used");
}

}  // namespace
}  // namespace cairn::config::zookeeper_flags_test
