#include "src/config/tls_flags.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <string>
#include <vector>

namespace cairn::config::tls_flags_test {
namespace {

using ::testing::ElementsAre;
using ::testing::HasSubstr;
using ::testing::IsEmpty;

Result<Config> Make(const std::vector<std::string>& arguments) {
  auto values = ReadFlags(ProcessFlags(), arguments, {});
  if (!values.ok()) return values.status();
  return MakeConfig(*values);
}

std::string ErrorOf(const std::vector<std::string>& arguments) {
  const auto config = Make(arguments);
  EXPECT_FALSE(config.ok());
  return config.status().message();
}

TEST(TlsFlags, ClientsAndPeersHaveSeparateSettings) {
  const auto config = Make(
      {"--data-dir=d", "--cert-file=c", "--key-file=k", "--trusted-ca-file=a", "--client-cert-auth",
       "--listen-client-urls=https://127.0.0.1:1", "--advertise-client-urls=https://127.0.0.1:1",
       "--peer-cert-file=pc", "--peer-key-file=pk", "--listen-peer-urls=https://127.0.0.1:2",
       "--peer-client-cert-auth", "--peer-cert-allowed-cn=m1,m2", "--tls-min-version=TLS1.3"});
  ASSERT_TRUE(config.ok()) << config.status().message();
  EXPECT_EQ(config->client_tls.cert_file, "c");
  EXPECT_EQ(config->client_tls.ca_file, "a");
  EXPECT_TRUE(config->client_tls.client_cert_auth);
  EXPECT_THAT(config->client_tls.protocols, ElementsAre("h2", "http/1.1"));
  EXPECT_EQ(config->peer_tls.key_file, "pk");
  EXPECT_EQ(config->peer_tls.ca_file, "");
  EXPECT_THAT(config->peer_tls.allowed_common_names, ElementsAre("m1", "m2"));
  EXPECT_EQ(config->peer_tls.min_version, tls::Version::kTls13);
  EXPECT_THAT(config->warnings, IsEmpty());
  EXPECT_EQ(config->listen_client_urls[0].ToAddress().text, "tls:127.0.0.1:1");
}

TEST(TlsFlags, AWrongSourceIsRefusedUnlessTheFlagSaysOtherwise) {
  const auto rule = [](const std::string& flag) { return Make({flag})->peer_tls.wrong_source; };
  EXPECT_EQ(rule("--name=m"), tls::WrongSource::kRefuse);
  EXPECT_EQ(rule("--peer-skip-client-san-verification=false"), tls::WrongSource::kRefuse);
  EXPECT_EQ(rule("--experimental-peer-skip-client-san-verification"), tls::WrongSource::kAccept);
}

TEST(TlsFlags, ContradictoryFlagsAreRefused) {
  EXPECT_THAT(ErrorOf({"--cert-file=c"}), HasSubstr("--key-file is not; they go together"));
  EXPECT_THAT(ErrorOf({"--peer-client-key-file=c"}), HasSubstr("--peer-client-cert-file is not"));
  EXPECT_THAT(ErrorOf({"--listen-metrics-urls=https://127.0.0.1:1"}), HasSubstr("--cert-file"));
  EXPECT_THAT(ErrorOf({"--tls-min-version=TLS1.1"}), HasSubstr("give TLS1.2 or TLS1.3"));
  EXPECT_THAT(ErrorOf({"--tls-min-version=TLS1.3", "--tls-max-version=TLS1.2"}),
              HasSubstr("above --tls-max-version"));
  EXPECT_THAT(ErrorOf({"--cipher-suites=TLS_A"}), HasSubstr("TLS_A"));
  EXPECT_THAT(ErrorOf({"--peer-cert-allowed-cn=a", "--peer-cert-allowed-hostname=b"}),
              HasSubstr("exclude each other"));
  EXPECT_THAT(ErrorOf({"--peer-auto-tls", "--peer-client-cert-auth"}),
              HasSubstr("nobody can check the members' certificates"));
}

TEST(TlsFlags, PlainUrlsCauseAWarning) {
  const auto config = Make({"--data-dir=d", "--client-cert-auth"});
  ASSERT_TRUE(config.ok());
  EXPECT_THAT(config->warnings,
              ElementsAre(HasSubstr("so --client-cert-auth does not protect it")));
}

TEST(TlsFlags, AllowedNamesWithoutRequiredCertificatesCauseAWarning) {
  const auto config = Make({"--data-dir=d", "--client-cert-allowed-hostname=a.example"});
  ASSERT_TRUE(config.ok());
  EXPECT_THAT(config->warnings, ElementsAre(HasSubstr("give --client-cert-auth too")));
}

TEST(TlsFlags, SelfSignedCertificatesAreInTheDataDirectory) {
  const auto config = Make({"--data-dir=d", "--peer-auto-tls", "--self-signed-cert-validity=2",
                            "--listen-peer-urls=https://0.0.0.0:2,https://127.0.0.1:2",
                            "--initial-advertise-peer-urls=https://127.0.0.1:2",
                            "--initial-cluster=default=https://127.0.0.1:2"});
  ASSERT_TRUE(config.ok()) << config.status().message();
  EXPECT_TRUE(config->peer_tls.self_signed);
  EXPECT_EQ(config->peer_tls.cert_file, "d/fixtures/peer/cert.pem");
  EXPECT_THAT(config->peer_tls.own_hosts, ElementsAre("0.0.0.0", "127.0.0.1"));
  EXPECT_FALSE(config->client_tls.self_signed);
}

}  // namespace
}  // namespace cairn::config::tls_flags_test
