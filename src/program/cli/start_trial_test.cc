#include "src/program/cli/start_trial.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>
#include <sys/stat.h>

#include <filesystem>
#include <string>

#include "src/base/log.h"
#include "src/config/data_dir.h"
#include "src/env/posix/file.h"
#include "src/env/sim/process.h"
#include "src/env/sim/world.h"
#include "src/net/tls/self_signed.h"
#include "src/objects/cipher/keys.h"
#include "src/program/cli/command_line.h"

namespace cairn::cli::start_trial_test {

using ::testing::HasSubstr;
using ::testing::Not;

tls::KeyPair NewAuthority() {
  return tls::MakeCertificate(
      {.common_name = "ca", .ends_in = std::chrono::hours(1), .authority = true});
}

class StartTrialTest : public testing::Test {
 protected:
  void SetUp() override {
    ASSERT_NE(::mkdtemp(folder_.data()), nullptr);
    Write("ca.pem", ca_.certificate);
    Issue("peer", ca_);
    Configure("");
    const auto request = ReadCommandLine(arguments(), {}, files_);
    ASSERT_TRUE(request.ok()) << request.status();
    Random random(1);
    const auto dir = config::DataDir::Open(files_, random, request->config);
    ASSERT_TRUE(dir.ok()) << dir.status();
    ASSERT_TRUE((*dir)->MarkComplete().ok());
    trial_.emplace(arguments(), std::vector<std::string>());
  }
  void TearDown() override { std::filesystem::remove_all(folder_); }

  std::string At(const std::string& name) const { return folder_ + "/" + name; }
  std::vector<std::string> arguments() const {
    return {"cairn", "server", "--config-file=" + At("cairn.yml")};
  }
  void Write(const std::string& name, const std::string& text) {
    ASSERT_TRUE(env::ReplaceFile(files_, At(name), text).ok());
  }
  void Issue(const std::string& name, const tls::KeyPair& issuer,
             const std::string& host = "127.0.0.1", bool client_only = false) {
    const tls::KeyPair made = tls::MakeCertificate({.common_name = "m1",
                                                    .hosts = {host},
                                                    .ends_in = std::chrono::hours(1),
                                                    .client_only = client_only},
                                                   &issuer);
    Write(name + ".pem", made.certificate);
    Write(name + ".key", made.key);
  }
  void Configure(const std::string& more, const std::string& data = "data") {
    Write("cairn.yml", "name: m1\ndata-dir: " + At(data) + R"(
listen-peer-urls: https://127.0.0.1:1
initial-advertise-peer-urls: https://127.0.0.1:1
initial-cluster: m1=https://127.0.0.1:1,m2=https://127.0.0.1:2
peer-cert-file: )" + At("peer.pem") +
                           "\npeer-key-file: " + At("peer.key") +
                           "\npeer-trusted-ca-file: " + At("ca.pem") + "\n" + more + "\n");
  }
  // As the status shows it. Empty if a restart would work.
  std::string Fault() { return (*trial_)(report_).value_or(status::StartFault()).told; }

  std::string folder_ = testing::TempDir() + "start-trial-XXXXXX";
  env::posix::PosixFileSystem files_;
  const tls::KeyPair ca_ = NewAuthority();
  cairnpb::Report report_;
  std::optional<StartTrial> trial_;
};

TEST_F(StartTrialTest, FindsARenewalThatThePeersWouldRefuse) {
  EXPECT_EQ(Fault(), "");
  Issue("peer", NewAuthority());
  EXPECT_THAT(Fault(), HasSubstr("would refuse"));
  Issue("peer", ca_, "127.0.0.2");
  EXPECT_THAT(Fault(), HasSubstr("not for 127.0.0.1"));
  Issue("peer", ca_, "127.0.0.1", /*client_only=*/true);
  EXPECT_THAT(Fault(), HasSubstr("when they dial"));
  Issue("peer", ca_);
  EXPECT_EQ(Fault(), "");
  Configure("peer-cert-allowed-cn: m2");
  EXPECT_THAT(Fault(), HasSubstr("common name is not allowed"));
  Issue("dialling", NewAuthority());
  Configure("peer-client-cert-file: " + At("dialling.pem") +
            "\npeer-client-key-file: " + At("dialling.key"));
  EXPECT_THAT(Fault(), HasSubstr("when this one dials"));
}

TEST_F(StartTrialTest, AMemberMayTrustOnlyTheOthers) {
  Write("ca.pem", NewAuthority().certificate);
  EXPECT_EQ(Fault(), "");
}

TEST_F(StartTrialTest, FindsEachFileThatIsGone) {
  const std::string gone = At("gone"), s3 = "listen-s3-urls: https://127.0.0.1:3\n";
  Write("oidc.yml", "p:\n  issuer: https://127.0.0.1:4\n  audience: c\n  bearer-token-file: " +
                        gone + "\n  roles-claim: sub\n  roles:\n    a: b\n");
  for (const std::string& line :
       {"cert-file: " + gone + "\nkey-file: " + At("peer.key"), "peer-crl-file: " + gone,
        "master-key-file: " + gone, "auth-token: jwt,sign-method=ES256,priv-key=" + gone,
        s3 + "s3-cert-file: " + At("peer.pem") + "\ns3-key-file: " + gone,
        "backup-repository: /b\nbackup-encryption-key-file: " + gone, "oidc-file: " + gone,
        "oidc-file: " + At("oidc.yml")}) {
    Configure(line);
    EXPECT_THAT(Fault(), HasSubstr(gone)) << line;
  }
}

TEST_F(StartTrialTest, FindsAnotherDataDirectory) {
  Configure("", "mistyped");
  EXPECT_THAT(Fault(), HasSubstr("holds no member"));
  EXPECT_FALSE(files_.Exists(At("mistyped")));
}

TEST_F(StartTrialTest, TheMasterKeyMustOpenTheData) {
  const std::string key(64, 'a'), other(64, 'b');
  report_.mutable_objects()->set_master_key(log::Hex(objects::ParseMasterKeys(key)->front().id));
  Configure("master-key-file: " + At("master"));
  Write("master", key + "\n" + other);
  EXPECT_EQ(Fault(), "");
  Write("master", other);
  EXPECT_THAT(Fault(), HasSubstr("lacks it"));
  Configure("listen-s3-urls: http://127.0.0.1:3");
  EXPECT_THAT(Fault(), HasSubstr("is not given"));
}

TEST_F(StartTrialTest, OnlyTheLogQuotesTheSettings) {
  Configure("heartbeat-interval: hunter2");
  EXPECT_THAT(Fault(), Not(HasSubstr("hunter2")));
  EXPECT_THAT((*trial_)(report_).value().logged, HasSubstr("hunter2"));
}

TEST_F(StartTrialTest, APipeOrAFileThatAStartMakesIsNoFault) {
  ASSERT_EQ(::mkfifo(At("pipe").c_str(), 0600), 0);
  Configure("auto-tls: true\nbackup-repository: /b\nbackup-credentials-file: " + At("pipe"));
  EXPECT_EQ(Fault(), "");
}

TEST(RestartWatchTest, OnlyALastingFaultBreaksThePromise) {
  using status::RestartWatch;
  std::optional<RestartWatch> watch;
  env::sim::World world(1);
  env::sim::Process& process = world.AddHost("m1").Start([](env::sim::Process&) {});
  int faults = 0;
  const auto trial = [&](const cairnpb::Report&) {
    return faults-- > 0 ? std::optional(status::StartFault{"no key"}) : std::nullopt;
  };
  process.Post([&] {
    watch.emplace(process.env().executor, "m1", trial, [](const auto& done) { done({}); });
    process.OnDeath([&] { watch.reset(); });
  });
  const auto seconds_broken = [&] {
    int broken = 0;
    for (int i = 0; i < 30; ++i) {
      process.Post([&] { broken += watch->evidence().state == cairnpb::Promise::BROKEN ? 1 : 0; });
      world.RunFor(env::seconds(1));
    }
    return broken;
  };
  EXPECT_EQ(seconds_broken(), 0);
  faults = 1;
  EXPECT_EQ(seconds_broken(), 0);
  faults = 2;
  EXPECT_GT(seconds_broken(), 0);
  EXPECT_EQ(seconds_broken(), 0);
}

}  // namespace cairn::cli::start_trial_test
