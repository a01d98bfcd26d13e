#include "src/services/frontend/config/address.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <string>
#include <vector>

#include "src/env/posix/file.h"
#include "src/program/cli/command_line.h"
#include "src/program/cli/services.h"

namespace cairn::cli::address_test {
namespace {

using ::testing::AllOf;
using ::testing::Contains;
using ::testing::HasSubstr;
using ::testing::IsEmpty;
using ::testing::Not;

using Strings = std::vector<std::string>;

config::FlagValues Followed(const Strings& flags, const Strings& environment = {}) {
  config::FlagValues values = config::ReadFlags(AllFlags(), flags, environment).value();
  EXPECT_TRUE(config::FollowAddress(config::Runs::kMember, &values).ok());
  return values;
}

Result<Request> Read(Strings words) {
  env::posix::PosixFileSystem files;
  words.insert(words.begin(), "cairn");
  words.emplace_back("--data-dir=/no/such/folder");
  return ReadCommandLine(words, {}, files);
}

TEST(Address, AllUrlsFollow) {
  const config::FlagValues values = Followed({"--address=fd00::1"});
  EXPECT_EQ(values.Get("listen-client-urls"), "http://[fd00::1]:2379");
  EXPECT_EQ(values.Get("initial-advertise-peer-urls"), "http://[fd00::1]:2380");
  EXPECT_EQ(values.Get("listen-s3-urls"), "http://[fd00::1]:9000");
  const auto request = Read({"server", "--address=10.0.0.1", "--pki-dir=/pki"});
  ASSERT_TRUE(request.ok()) << request.status();
  EXPECT_EQ(request->config.address, "10.0.0.1");
  EXPECT_THAT(request->config.warnings, IsEmpty());
}

TEST(Address, ANameListensEverywhereButLocalhostDoesNot) {
  const config::FlagValues values = Followed({"--address=m1.example"});
  EXPECT_EQ(values.Get("listen-data-urls"), "http://0.0.0.0:2382");
  EXPECT_EQ(values.Get("advertise-data-url"), "http://m1.example:2382");
  EXPECT_EQ(Followed({"--address=localhost"}).Get("listen-s3-urls"), "http://localhost:9000");
}

TEST(Address, GivenUrlsWinAndGiveTheirPorts) {
  const config::FlagValues values =
      Followed({"--address=10.0.0.1", "--listen-zookeeper-urls=none",
                "--listen-client-urls=unix://s,http://127.0.0.1:1,https://0.0.0.0:2"});
  EXPECT_EQ(values.Get("advertise-client-urls"), "https://10.0.0.1:2");
  EXPECT_FALSE(values.Given("listen-zookeeper-urls"));
}

TEST(Address, EachPortHasTlsIfItsCertificateIsGiven) {
  const config::FlagValues values = Followed({"--address=10.0.0.1", "--peer-auto-tls"});
  EXPECT_EQ(values.Get("listen-data-urls"), "https://10.0.0.1:2382");
  EXPECT_EQ(values.Get("listen-client-urls"), "http://10.0.0.1:2379");
}

TEST(Address, OnlyWithItDoesTlsFollowFromThePkiFolder) {
  EXPECT_EQ(Followed({"--pki-dir=/pki"}).given.size(), 1u);
  const config::FlagValues values = Followed(
      {"--address=10.0.0.1", "--pki-dir=/pki", "--cert-file=/own", "--client-cert-optional=false"});
  EXPECT_EQ(values.Get("peer-key-file"), "/pki/peer.key");
  EXPECT_EQ(values.Get("peer-cert-allowed-cn"), "cairn:member");
  EXPECT_EQ(values.Get("listen-metrics-urls"), "http://10.0.0.1:2381");
  EXPECT_EQ(values.Get("client-cert-optional"), "false");
  EXPECT_FALSE(values.Given("key-file"));
}

TEST(Address, AMemberThatJoinsListsOnlyTheOthers) {
  Strings words = {"server", "--name=b", "--address=10.0.0.2",
                   "--initial-cluster=a=http://10.0.0.1:2380"};
  EXPECT_THAT(Read(words).status().message(), HasSubstr("does not name this member"));
  words.emplace_back("--initial-cluster-state=existing");
  EXPECT_EQ(Read(words).value().config.initial_cluster.size(), 2u);
}

TEST(Address, TheVariableOfOldScriptsOpensNoPort) {
  const config::FlagValues values = Followed({}, {"ETCD_ADDRESS=http://10.0.0.1:2379"});
  EXPECT_THAT(values.given, IsEmpty());
  EXPECT_THAT(values.warnings, Contains(HasSubstr("ETCD_ADDRESS is ignored")));
}

TEST(Address, ItIsOneHost) {
  for (const std::string wrong : {"0.0.0.0", "::", "10.0.0.1:2379", "http://a", "a,b", "[::1]"})
    EXPECT_THAT(Read({"server", "--address=" + wrong}).status().message(), HasSubstr("host name"));
}

TEST(Address, ThePrintedFileStillFollowsIt) {
  EXPECT_THAT(Read({"config", "--address=10.0.0.1", "--listen-s3-urls=none"}).value().text,
              AllOf(HasSubstr("# follows: listen-peer-urls: http://10.0.0.1:2380\n"),
                    HasSubstr("\nlisten-s3-urls: \"none\"\n"), Not(HasSubstr("\nlisten-peer"))));
}

}  // namespace
}  // namespace cairn::cli::address_test
