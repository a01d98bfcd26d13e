#include "src/services/frontend/login/live_file.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <filesystem>
#include <functional>

#include "src/env/posix/rewrite.h"
#include "src/net/tls/self_signed.h"

namespace cairn::client::live_file_test {
namespace {

namespace fs = std::filesystem;
using ::testing::HasSubstr;
using ::testing::Not;

// Gets the certificate that the client shows.
std::function<Result<LoginAnswer>(const std::string&)> cluster;

Result<LoginAnswer> AskCluster(env::FileSystem&, const config::ClientFile&,
                               const pki::SignedReport& report, const membership::Url&,
                               env::Duration) {
  const Result<pki::NodeReport> proven = pki::Verify(pki::kRenewLoginCall, report);
  return proven.ok() ? cluster(proven->certificate) : proven.status();
}

class LiveFileTest : public ::testing::Test {
 protected:
  LiveFileTest() {
    fs::create_directories(folder_);
    Write("",
          "# From `cairn login`.\nendpoints: m2,m1\ncacert: client.yml.ca\n"
          "cert: client.yml.pem\nkey: client.yml.key\ns3-endpoint: https://m1:9000\n");
    Write(".ca", old_ca_.certificate);
    Write(".pem", first_);
    Write(".key", key_);
    answer_.from = *membership::ParseUrl("https://m2:2379");
    answer_.update = {1, true, "", new_ca_.certificate, {"https://m3:2379", "https://m2:2379"}};
    cluster = [this](const std::string& shown) { return Answer(shown); };
  }
  ~LiveFileTest() override { fs::remove_all(folder_); }

  static tls::KeyPair Authority(const std::string& name) {
    return tls::MakeCertificate(
        {.common_name = name, .ends_in = env::seconds(999), .authority = true});
  }
  static std::string Certificate(const std::string& key, const tls::KeyPair& ca) {
    return *tls::SignCertificate({.common_name = "anna", .ends_in = env::seconds(999)},
                                 tls::PublicKeyOf(key), ca);
  }
  LoginAnswer Answer(const std::string& shown) {
    shown_.push_back(shown);
    LoginAnswer answer = answer_;
    if (shown == first_) answer.update.certificate = second_;
    return answer;
  }
  void Write(const std::string& ending, const std::string& text) {
    ASSERT_TRUE(env::ReplaceFile(disk_, path_ + ending, text).ok());
  }
  std::string Read(env::FileSystem& files, const std::string& ending) {
    return *env::ReadWholeFile(files, path_ + ending);
  }
  LiveFile Open() {
    return {*config::LoadClientFile(disk_, path_, [](const char*) { return std::string(); }), "",
            LiveFile::kUsualTimeout, AskCluster};
  }

  const std::string folder_ = ::testing::TempDir() + "/live_file_test." +
                              ::testing::UnitTest::GetInstance()->current_test_info()->name();
  const std::string path_ = folder_ + "/client.yml";
  const tls::KeyPair old_ca_ = Authority("old"), new_ca_ = Authority("new");
  const std::string key_ = tls::MakeKey();
  const std::string first_ = Certificate(key_, old_ca_), second_ = Certificate(key_, new_ca_);
  env::posix::PosixFileSystem disk_;
  LoginAnswer answer_;
  std::vector<std::string> shown_;
};

TEST_F(LiveFileTest, TakesWhatIsNewAndConfirmsIt) {
  const auto shared = fs::perms::owner_read | fs::perms::owner_write | fs::perms::group_read;
  fs::permissions(path_ + ".pem", shared);
  answer_.update.other_sites = {"https://far:2379", "http://plain:2379"};
  const LiveFile::State state = Open().Refresh();
  EXPECT_TRUE(state.failure.ok() && state.unsaved.ok() && state.site == 1);
  EXPECT_EQ(shown_, (std::vector{first_, second_}));
  EXPECT_EQ(Read(disk_, ".ca") + Read(disk_, ".pem"), new_ca_.certificate + second_);
  EXPECT_EQ(Read(disk_, ""),
            "# From `cairn login`.\nendpoints: \"https://m2:2379,https://m3:2379\"\n"
            "other-sites: \"https://far:2379\"\ncacert: \"client.yml.ca\"\n"
            "cert: \"client.yml.pem\"\nkey: \"client.yml.key\"\n"
            "s3-endpoint: \"https://m2:9000,https://m3:9000\"\n");
  EXPECT_EQ(fs::status(path_ + ".pem").permissions(), shared);
  EXPECT_EQ(disk_.List(folder_)->size(), 4u);
}

TEST_F(LiveFileTest, WhatCannotBeWrittenHoldsInMemoryAndIsWrittenLater) {
  fs::permissions(path_ + ".pem", fs::perms::owner_read);
  LiveFile live = Open();
  const LiveFile::State state = live.Refresh();
  EXPECT_THAT(state.unsaved.message(), HasSubstr("client.yml.pem is read-only"));
  EXPECT_EQ(state.file.endpoints.back().host, "m3");
  EXPECT_EQ(Read(live.files(), ".pem"), second_);
  EXPECT_EQ(Read(disk_, ".pem"), first_);
  // The files are now as after a crash.
  EXPECT_EQ(Open().Refresh().file.endpoints, state.file.endpoints);
  fs::permissions(path_ + ".pem", fs::perms::owner_write, fs::perm_options::add);
  EXPECT_TRUE(live.Refresh().unsaved.ok());
  EXPECT_EQ(Read(disk_, ".pem"), second_);
  EXPECT_THAT(Read(disk_, ""), HasSubstr("m3"));
}

TEST_F(LiveFileTest, ItWaitsForNoOtherProgramAndYieldsToItsFiles) {
  LiveFile live = Open();
  const auto lock = env::posix::LockFolder(folder_, /*wait=*/false);
  ASSERT_TRUE(lock.ok() && live.Refresh().unsaved.ok());
  EXPECT_EQ(Read(disk_, ".pem") + Read(live.files(), ".pem"), first_ + second_);
  const std::string others = Certificate(key_, new_ca_);
  Write(".pem", others);
  EXPECT_EQ(Read(live.files(), ".pem"), others);
}

TEST_F(LiveFileTest, ALoginThatCameInBetweenStays) {
  const std::string other = "# From `cairn login`.\nendpoints: elsewhere\nuser: ben\n";
  cluster = [&](const std::string& shown) {
    Write("", other);
    return Answer(shown);
  };
  EXPECT_THAT(Open().Refresh().failure.message(), HasSubstr("has another login now"));
  EXPECT_EQ(Read(disk_, "") + Read(disk_, ".pem"), other + first_);
}

TEST_F(LiveFileTest, ALostOrWrongAnswerChangesNothing) {
  LiveFile live = Open();
  cluster = [](const std::string&) { return Status(StatusCode::kUnavailable, "lost"); };
  EXPECT_TRUE(live.Refresh().ended.ok());
  answer_.update.certificate = Certificate(tls::MakeKey(), new_ca_);
  cluster = [this](const std::string&) { return answer_; };
  EXPECT_FALSE(live.Refresh().failure.ok());
  cluster = [](const std::string&) { return Status(StatusCode::kPermissionDenied, "revoked"); };
  EXPECT_THAT(live.Refresh().ended.message(), HasSubstr("revoked; run `cairn login https://m2"));
  EXPECT_EQ(Read(disk_, ".ca") + Read(disk_, ".pem"), old_ca_.certificate + first_);
}

TEST_F(LiveFileTest, ALoadBalancerStaysAndForeignFilesAreNotWritten) {
  answer_.update.endpoints = {"https://hidden:2379"};
  ASSERT_TRUE(env::ReplaceFile(disk_, folder_ + "/system.pem", old_ca_.certificate).ok());
  Write("",
        "# From `cairn login`.\nendpoints: m2\ncacert: system.pem\n"
        "cert: client.yml.pem\nkey: client.yml.key\n");
  LiveFile live = Open();
  EXPECT_THAT(live.Refresh().unsaved.message(), HasSubstr("system.pem is not from"));
  EXPECT_THAT(Read(live.files(), ""), Not(HasSubstr("hidden")));
  EXPECT_EQ(Read(live.files(), ".pem"), second_);
  EXPECT_EQ(*env::ReadWholeFile(disk_, folder_ + "/system.pem"), old_ca_.certificate);
}

TEST_F(LiveFileTest, AFileByHandIsOnlyReadAgain) {
  const std::string login = "cacert: client.yml.ca\ncert: client.yml.pem\nkey: client.yml.key\n";
  Write("", login + "endpoints: m1\n");
  LiveFile live = Open();
  Write("", login + "endpoints: m7\n");
  EXPECT_EQ(live.Refresh().file.endpoints.front().host, "m7");
  EXPECT_TRUE(shown_.empty());
}

}  // namespace
}  // namespace cairn::client::live_file_test
