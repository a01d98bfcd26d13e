#include "src/cluster/apply/version_applier.h"

#include <gtest/gtest.h>

#include "src/cluster/apply/file_rights.h"
#include "src/services/etcd/state/apply_harness.h"

namespace cairn::etcd::version_applier_test {
namespace {

using version::Range;
using version::Version;

constexpr NodeId kSecond{0x22};
constexpr Range kOld{Version(1), Version(1)};
constexpr Range kBoth{Version(1), Version(2)};
constexpr Range kRehearsing{Version(1), version::kRehearsal};

class VersionApplierTest : public ::testing::Test {
 protected:
  VersionApplierTest() { Speak(kBoth); }
  // Restarts as a program that supports these versions.
  void Speak(Range speaks) {
    h_.set_speaks(speaks);
    h_.harness().FlushAll();
    h_.Restart();
    h_.applier().SetFailureObserver([this](const Status& why) { stopped_ = why; });
  }
  void Join(NodeId id) {
    mvcc::WriteTxn& txn = h_.store().Begin(h_.harness().next());
    h_.cluster().Save(txn, {id, "m2", {"http://b:2380"}, {}, false});
    txn.Commit();
  }
  Result<std::string> Do(command::Kind kind, std::string_view body) {
    std::string command;
    command::Encode(kind, body, &command);
    return h_.ApplyBytes(command);
  }
  Result<std::string> Publish(NodeId member, Range speaks) {
    return Do(command::Kind::kMemberVersion, version::EncodePublished({member, speaks}));
  }
  Result<std::string> Agree(Version to) {
    return Do(command::Kind::kClusterVersion, version::EncodeAgreed(to));
  }
  ApplyHarness h_;
  Status stopped_;
};

TEST_F(VersionApplierTest, AVersionIsAgreedOnceAllSpeakIt) {
  Join(kSecond);
  EXPECT_EQ(Agree(Version(2)).status().code(), StatusCode::kFailedPrecondition);
  EXPECT_TRUE(Publish(kMember, kBoth).ok());
  EXPECT_TRUE(Publish(kSecond, kOld).ok());
  EXPECT_EQ(Agree(Version(2)).status().code(), StatusCode::kFailedPrecondition);
  EXPECT_EQ(h_.versions().agreed(), version::kFirst);
  EXPECT_TRUE(Publish(kSecond, kBoth).ok());
  EXPECT_EQ(h_.versions().agreed(), version::kFirst);  // only an entry can change it
  EXPECT_TRUE(Agree(Version(2)).ok());
  EXPECT_EQ(h_.versions().agreed(), Version(2));
  EXPECT_EQ(Agree(Version(3)).status().code(), StatusCode::kFailedPrecondition);
}

class FileRightsTest : public VersionApplierTest {
 protected:
  using Access = auth::Access;

  void Begin(bool closed) {
    Speak(kRehearsing);
    ASSERT_TRUE(Publish(kMember, kRehearsing).ok() && Agree(version::kFifth).ok());
    AddUser("root", {});
    mvcc::WriteTxn& txn = h_.store().Begin(h_.harness().next());
    EXPECT_TRUE(users().Enable(txn, "").ok() && users().SetClosed(txn, closed).ok());
    txn.Commit();
  }
  void AddUser(const std::string& name, const std::vector<auth::Permission>& permissions) {
    mvcc::WriteTxn& txn = h_.store().Begin(h_.harness().next());
    EXPECT_TRUE(users().AddUser(txn, name, "", true).ok() && users().AddRole(txn, name).ok() &&
                users().GrantRole(txn, name, name).ok());
    for (const auth::Permission& each : permissions)
      EXPECT_TRUE(users().GrantPermission(txn, name, each).ok());
    txn.Commit();
  }
  // For the file systems "a" and "z".
  std::string RightsOf(const std::string& user) {
    std::string letters;
    for (const char* key : {"/cairn/fs/a", "/cairn/fs/z"}) {
      letters += apply::MayUseFiles(users(), h_.versions(), {user}, key, false).ok() ? 'r' : '-';
      letters += apply::MayUseFiles(users(), h_.versions(), {user}, key, true).ok() ? 'w' : '-';
    }
    return letters;
  }
  auth::Directory& users() { return h_.directory(); }

  const auth::Permission slash_{Access::kReadWrite, "/", "0"};
};

TEST_F(FileRightsTest, TheUpgradeKeepsThemAndLaterRangesOpenNothing) {
  Begin(/*closed=*/true);
  AddUser("all", {slash_});
  AddUser("some", {{Access::kRead, "/", "/cairn/fs/m"}});
  AddUser("both", {{Access::kRead, "/", std::string(auth::kOpenEnd)},
                   {Access::kWrite, "/cairn/fs/", "/cairn/fs0"}});
  AddUser("none", {{Access::kRead, "/app/", "/app0"}, {Access::kRead, "/d", "z"}});
  const auto all = [&] {
    std::string letters;
    for (const char* user : {"root", "all", "some", "both", "none"})
      letters += RightsOf(user) + " ";
    return letters;
  };
  const std::string before = "rwrw rwrw r--- rwrw ---- ";
  EXPECT_EQ(all(), before);
  users().observers().Add(this, [&] { EXPECT_EQ(all(), before); });
  EXPECT_TRUE(Agree(apply::kSeparateFileRights).ok());
  users().observers().Remove(this);
  Speak(kRehearsing);
  EXPECT_EQ(all(), before);
  EXPECT_EQ(users().FindRole("all")->permissions.back(),
            (auth::Permission{Access::kReadWrite, "/cairn/fs/", "/cairn/fs0"}));

  AddUser("later", {slash_, {Access::kRead, "/cairn/fs/z", ""}});
  EXPECT_TRUE(Agree(version::kRehearsal).ok());
  EXPECT_EQ(RightsOf("later"), "--r-");
}

TEST_F(FileRightsTest, AnOpenClusterKeepsEtcdsRolesAsTheyAre) {
  Begin(/*closed=*/false);
  AddUser("all", {slash_});
  const std::string before = users().Export();
  EXPECT_TRUE(Agree(apply::kSeparateFileRights).ok());
  EXPECT_EQ(users().Export(), before);
  EXPECT_EQ(RightsOf("all"), "rwrw");
}

TEST_F(VersionApplierTest, TheAgreedVersionNeverFalls) {
  EXPECT_TRUE(Publish(kMember, kBoth).ok());
  EXPECT_TRUE(Agree(Version(2)).ok());
  EXPECT_TRUE(Agree(Version(1)).ok());
  EXPECT_TRUE(Publish(kMember, kOld).ok());
  Join(kSecond);
  EXPECT_EQ(h_.versions().agreed(), Version(2));
}

// A member that joins between the question and its entry counts.
TEST_F(VersionApplierTest, WhatCountsIsWhoIsAMemberAtThatEntry) {
  EXPECT_TRUE(Publish(kMember, kBoth).ok());
  Join(kSecond);
  EXPECT_FALSE(Agree(Version(2)).ok());
  EXPECT_EQ(h_.versions().agreed(), version::kFirst);
}

TEST_F(VersionApplierTest, StrangersAndNonsenseChangeNothing) {
  EXPECT_EQ(Publish(kSecond, kBoth).status().code(), StatusCode::kNotFound);
  EXPECT_EQ(Do(command::Kind::kMemberVersion, "x").status().code(), StatusCode::kInvalidArgument);
  EXPECT_EQ(Do(command::Kind::kClusterVersion, "").status().code(), StatusCode::kInvalidArgument);
  EXPECT_EQ(h_.versions().Of(kSecond), std::nullopt);
}

// An older program replaced a newer one just before the others agreed.
TEST_F(VersionApplierTest, AProgramStopsBeforeTheEntryOfAVersionThatItDoesNotSpeak) {
  EXPECT_TRUE(Publish(kMember, kBoth).ok());
  Speak(kOld);
  const raft::EntryId before = h_.store().applied();
  EXPECT_TRUE(Agree(Version(2)).status().outcome_unknown());
  EXPECT_FALSE(stopped_.ok());
  EXPECT_NE(stopped_.message().find("this program speaks 1: start the program"), std::string::npos)
      << stopped_;
  EXPECT_EQ(h_.store().applied(), before);
  // The newer program continues where the older one stopped.
  Speak(kBoth);
  EXPECT_TRUE(Agree(Version(2)).ok());
  EXPECT_EQ(h_.versions().agreed(), Version(2));
}

TEST_F(VersionApplierTest, ARehearsedPutIsAPutToWhoSpeaksIt) {
  Speak(kRehearsing);
  etcdserverpb::PutRequest put;
  put.set_key("k");
  put.set_value("v");
  EXPECT_EQ(version::RehearsedPut("k", "v"), "\x7f\x03" + put.SerializeAsString());
  EXPECT_TRUE(Do(command::Kind::kRehearsal, "\x03" + put.SerializeAsString()).ok());
  EXPECT_EQ(h_.store().revision(), 2);
  EXPECT_EQ(Do(command::Kind::kRehearsal, put.SerializeAsString()).status().code(),
            StatusCode::kInvalidArgument);
  Speak(kBoth);
  EXPECT_EQ(Do(command::Kind::kRehearsal, "\x03" + put.SerializeAsString()).status().code(),
            StatusCode::kUnimplemented);
  EXPECT_EQ(h_.store().revision(), 2);
}

}  // namespace
}  // namespace cairn::etcd::version_applier_test
