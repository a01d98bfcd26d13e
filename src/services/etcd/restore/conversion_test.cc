// tests/integration/runbook_test.py does the same with the files of the real etcdctl.
#include "src/services/etcd/restore/conversion.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <string>
#include <utility>
#include <vector>

#include "src/cluster/datadir/folder_members_harness.h"
#include "src/cluster/member/log_folder.h"
#include "src/services/etcd/backup/records.h"
#include "src/services/etcd/bolt/buckets_harness.h"
#include "src/services/etcd/restore/etcd_log.h"
#include "src/services/etcd/restore/etcd_log_harness.h"

namespace cairn::etcd::restore::conversion_test {
namespace {

using ::testing::ElementsAre;
using ::testing::HasSubstr;

constexpr char kDatabase[] = "/data/member/snap/db";
constexpr char kLogName[] = "/0000000000000000-0000000000000000.wal";

// The key "k" has a version for each value, from revision 2 on. An empty one is compacted away.
bolt::Buckets Versions(const std::vector<std::string>& values, int64_t compacted = 0) {
  bolt::Buckets buckets;
  for (const char* name : {"key", "meta", "lease", "alarm", "auth", "authUsers", "authRoles"}) {
    buckets[name];
  }
  int64_t revision = 1;
  for (const std::string& value : values) {
    ++revision;
    backup::Record record;
    backup::EncodeChange(
        {.kv = {"k", value, 2, revision, revision - 1, 0}, .revision = {revision, 0}}, &record);
    if (!value.empty()) buckets["key"][record.key] = record.value;
  }
  if (compacted > 0)
    buckets["meta"]["scheduledCompactRev"] = backup::EncodeRevision({compacted, 0});
  return buckets;
}

class ConversionTest : public ::testing::Test, public datadir::FolderMembers {
 protected:
  ConversionTest() : FolderMembers(3) {
    config_.data_dir = "/data";
    config_.wal_dir = datadir::kWal;
    for (size_t i = 0; i < size_; ++i) {
      members_of_log_.push_back(
          {first_[i].id, "m" + std::to_string(i), {"http://host" + std::to_string(i) + ":1"}, {}});
    }
  }
  ~ConversionTest() override { End(); }

  template <class Use>
  void WithFiles(Use use) {
    Offline(
        0, [&](env::sim::Process& process) { use(process.env().files); }, [] {});
  }
  void Write(const std::string& path, const std::string& bytes) {
    WithFiles([&](env::FileSystem& files) {
      EXPECT_TRUE(files.CreateDirectories(env::ParentOf(path)).ok());
      EXPECT_TRUE(env::ReplaceFile(files, path, bytes).ok());
      EXPECT_TRUE(env::SyncFoldersAbove(files, path).ok());
    });
  }
  void Remove(const std::string& path) {
    WithFiles([&](env::FileSystem& files) {
      EXPECT_TRUE(env::RemoveTree(files, path).ok());
      EXPECT_TRUE(files.SyncDirectory(env::ParentOf(path)).ok());
    });
  }
  std::vector<std::string> List(const std::string& path) {
    std::vector<std::string> found;
    WithFiles([&](env::FileSystem& files) {
      if (const auto names = files.List(path); names.ok()) found = *names;
    });
    return found;
  }
  EtcdLogWriter Log() const { return {cluster_, first_[0].id, members_of_log_}; }

  // As etcd's tool does it, into empty folders.
  void RestoreWithEtcd(const bolt::Buckets& buckets) {
    for (const char* folder : {"/data", "/log"}) Remove(folder);
    Offline(
        0, [](env::sim::Process& process) { process.Crash(env::sim::CrashKind::kPower); },
        [] {});  // the simulated disk forgets its past
    Write(kDatabase, bolt::WriteBuckets(buckets));
    Write(config_.wal_dir + kLogName, Log().bytes());
  }
  // The power fails at the file operation `power_fails_at`, unless that is 0.
  Status Start(uint64_t power_fails_at = 0) {
    Status result(StatusCode::kAborted, "the power failed");
    std::shared_ptr<void> converting;
    Offline(
        0,
        [&](env::sim::Process& process) {
          if (!NeedsConversion(process.env().files, "/data")) {
            result = OkStatus();
            return;
          }
          if (power_fails_at > 0) {
            process.CrashAtFileOperation(power_fails_at, env::sim::CrashKind::kPower);
          }
          converting =
              Convert(process.env(), config_, folder_, [&](const Status& s) { result = s; });
        },
        [&] { converting.reset(); });
    return result;
  }
  datadir::Identity Identity() {
    datadir::Identity identity;
    WithFiles([&](env::FileSystem& files) {
      auto found = datadir::ReadIdentity(files, "/data");
      ASSERT_TRUE(found.ok()) << found.status();
      identity = found->identity;
      const auto log = member::InspectLogFolder(files, config_.wal_dir);
      EXPECT_TRUE(log.ok() && log->has_head && log->has_segments && !log->has_others);
      EXPECT_TRUE(datadir::CheckWhoseLog(files, config_.wal_dir, &identity).ok());
    });
    return identity;
  }
  ClusterId ClusterOf(const bolt::Buckets& buckets) {
    RestoreWithEtcd(buckets);
    EXPECT_EQ(Start(), OkStatus());
    return Identity().cluster;
  }

  void InterruptEverywhere() {
    const ClusterId expected = ClusterOf(Versions({"a", "b"}));
    bool interrupted = true;
    for (uint64_t operation = 1; interrupted; ++operation) {
      SCOPED_TRACE(operation);
      ASSERT_LT(operation, 1000u);
      RestoreWithEtcd(Versions({"a", "b"}));
      interrupted = !Start(operation).ok();
      (void)Start(operation / 3 + 1);
      ASSERT_EQ(Start(), OkStatus());
      ASSERT_EQ(Identity().cluster, expected);
      ASSERT_THAT(List("/data"), ElementsAre("member"));
    }
  }

  ConversionOptions config_;
  std::vector<membership::Member> members_of_log_;
};

TEST_F(ConversionTest, TheRestoreSaysWhoTheMembersAre) {
  RestoreWithEtcd(Versions({"a"}));
  ASSERT_EQ(Start(), OkStatus());
  const datadir::Identity identity = Identity();
  EXPECT_EQ(identity.self, first_[0].id);
  EXPECT_EQ(identity.name, "m0");
  EXPECT_THAT(identity.first_members, ::testing::UnorderedElementsAreArray(members_of_log_));
  EXPECT_TRUE(identity.complete && identity.converted);
}

TEST_F(ConversionTest, ALoneMemberTakesTheNameOfItsFlagsAndServesTheData) {
  members_of_log_.resize(1);
  config_.name = "other";
  config_.name_given = true;
  RestoreWithEtcd(Versions({"a", "b"}));
  ASSERT_EQ(Start(), OkStatus());
  EXPECT_EQ(Identity().name, "other");
  Begin(0);
  ASSERT_TRUE(Until([&] { return Leads(0); }));
  EXPECT_EQ(members_[0]->store().revision(), 3);
}

// What `etcdutl snapshot restore --bump-revision --mark-compacted` adds.
TEST_F(ConversionTest, ARaisedRevisionIsKept) {
  bolt::Buckets bumped = Versions({"a"}, 1002);
  bumped["key"][backup::EncodeRevision({1002, 0})] = "";
  const ClusterId plain = ClusterOf(Versions({"a"}));
  EXPECT_NE(ClusterOf(bumped), plain);
  Begin(0);
  ASSERT_TRUE(opened_[0].ok()) << opened_[0];
  EXPECT_EQ(members_[0]->store().revision(), 1002);
  EXPECT_EQ(members_[0]->store().compacted_revision(), 1002);
}

TEST_F(ConversionTest, OnlyMembersWithTheSameDataAreOneCluster) {
  const ClusterId first = ClusterOf(Versions({"a", "b", "c"}, 3));
  EXPECT_NE(first, cluster_) << "as a member without data begins";
  bolt::Buckets same = Versions({"", "b", "c"}, 3);
  same["meta"]["finishedCompactRev"] = same["meta"]["scheduledCompactRev"];
  same["members"]["1"] = "{}";
  EXPECT_EQ(ClusterOf(same), first);
  EXPECT_NE(ClusterOf(Versions({"a", "b", "d"}, 3)), first);
  EXPECT_NE(ClusterOf(Versions({"a", "b"}, 9)), ClusterOf(Versions({"a", "c"}, 9)));
}

TEST_F(ConversionTest, ThePowerMayFailAtAnyPoint) { InterruptEverywhere(); }

TEST_F(ConversionTest, ThePowerMayFailAtAnyPointWithALogOnAnotherDisk) {
  config_.wal_dir = "/log";
  InterruptEverywhere();
}

TEST_F(ConversionTest, WhatWasBuiltFromAnEarlierRestoreIsNotUsed) {
  const ClusterId second = ClusterOf(Versions({"second"}));
  for (uint64_t operation = 1;; operation += 3) {
    RestoreWithEtcd(Versions({"first"}));
    if (Start(operation).ok()) break;
    Remove("/data/member");
    Write(kDatabase, bolt::WriteBuckets(Versions({"second"})));
    Write(config_.wal_dir + kLogName, Log().bytes());
    ASSERT_EQ(Start(), OkStatus()) << operation;
    ASSERT_EQ(Identity().cluster, second) << operation;
  }
}

TEST_F(ConversionTest, ARefusalChangesNothing) {
  EtcdLogWriter voted = Log(), written = Log();
  voted.AddTerm(2);
  written.AddWrite();
  const std::string log = config_.wal_dir + kLogName;
  struct Case {
    std::string path, bytes, says;
  };
  for (const Case& c : std::vector<Case>{
           {log, voted.bytes(), "etcd has run there"},
           {log, written.bytes(), "etcd has run there"},
           {config_.wal_dir + "/0000000000000001-0000000000000099.wal", "", "etcd has run there"},
           {log, Log().bytes() + std::string(512, '\0') + "more", "damaged"},
           {"/data/member/identity", "of an earlier member", "/data/member/identity"},
           {"/data/member/snap/backup.db", "the only copy", "backup.db"},
           {kDatabase, "no database", "cannot convert"}}) {
    RestoreWithEtcd(Versions({"a"}));
    Write(c.path, c.bytes);
    EXPECT_THAT(Start().message(), HasSubstr(c.says));
    EXPECT_THAT(List("/data"), ElementsAre("member"));
    WithFiles([&](env::FileSystem& files) {
      EXPECT_TRUE(files.Exists(c.path) && files.Exists(kDatabase) && files.Exists(log));
    });
  }
}

TEST_F(ConversionTest, TheDirectoryOfAnotherMemberIsRefused) {
  config_.name = "m1";
  config_.name_given = true;
  RestoreWithEtcd(Versions({"a"}));
  EXPECT_THAT(Start().message(), HasSubstr("restored for member \"m0\", not for \"m1\""));
}

TEST_F(ConversionTest, ALogThatIsCutShortIsNotThatOfARestore) {
  const std::string log = Log().bytes();
  EXPECT_TRUE(ReadEtcdRestoreLog(log + std::string(100, '\0')).ok());
  for (size_t size = 0; size < log.size(); ++size) {
    EXPECT_EQ(ReadEtcdRestoreLog(log.substr(0, size)).status().code(), StatusCode::kDataLoss);
  }
}

}  // namespace
}  // namespace cairn::etcd::restore::conversion_test
