// Members that are restored from backups: they have everything, agree with each other, and are never
// begun half.
#include "src/services/etcd/restore/restore.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <algorithm>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "proto/etcd/rpc.pb.h"
#include "src/cluster/datadir/folder_members_harness.h"
#include "src/services/etcd/backup/records.h"
#include "src/services/etcd/backup/sha256.h"
#include "src/services/etcd/bolt/buckets_harness.h"
#include "src/services/etcd/restore/freezer.h"

namespace cairn::etcd::restore::restore_test {
namespace {

using bolt::Buckets;
using bolt::WriteBuckets;
using env::sim::CrashKind;
using ::testing::HasSubstr;

constexpr char kBackup[] = "/backup.db";
constexpr char kOtherDisk[] = "/log";
constexpr int64_t kLease = 77, kEndedLease = 78;

void Add(const mvcc::Change& change, Buckets* to) {
  backup::Record record;
  backup::EncodeChange(change, &record);
  (*to)["key"][record.key] = record.value;
}
void Put(std::string_view key, int64_t revision, int64_t version, int64_t lease, Buckets* to) {
  const std::string value = "value " + std::to_string(revision);
  Add({.kv = {.key = key,
              .value = value,
              .create_revision = revision - version + 1,
              .mod_revision = revision,
              .version = version,
              .lease = lease},
       .revision = {revision, 0}},
      to);
}
void Delete(std::string_view key, int64_t revision, Buckets* to) {
  Add({.kv = {.key = key, .value = {}, .mod_revision = revision},
       .deleted = true,
       .revision = {revision, 0}},
      to);
}

// Revisions 2 to 302: 100 keys with three versions each, then one of them is deleted. Later
// versions of etcd write more than earlier ones, none of which matters here.
Buckets Example() {
  Buckets buckets;
  for (const std::string_view name :
       {backup::kKeyBucket, backup::kMetaBucket, backup::kLeaseBucket, backup::kAlarmBucket,
        backup::kAuthBucket, backup::kUsersBucket, backup::kRolesBucket}) {
    buckets[std::string(name)];
  }
  for (int n = 0; n < 300; ++n) {
    const std::string key = "k" + std::to_string(n / 3);
    Put(key, n + 2, n % 3 + 1, n / 3 < 10 ? kLease : 0, &buckets);
  }
  Delete("k50", 302, &buckets);
  const auto add = [&](const std::string& bucket, const backup::Record& record) {
    buckets[bucket][record.key] = record.value;
  };
  add("lease", backup::Encode(backup::Lease{kLease, 1000, 600}));
  add("alarm", backup::Encode(alarm::Alarm{alarm::Type::kNoSpace, NodeId(5)}));
  add("authUsers", backup::Encode(backup::User{"root", "$2a$10$hash", false, {"root"}}));
  add("authUsers", backup::Encode(backup::User{"ann", "", true, {"reader", "app"}}));
  add("authRoles", backup::Encode(backup::Role{"app", {{auth::Access::kReadWrite, "/a/", "/a0"}}}));
  buckets["auth"]["authRevision"] = backup::EncodeNumber(9);
  buckets["auth"]["authEnabled"] = backup::EncodeFlag(true);
  buckets["cluster"]["clusterVersion"] = "3.6.0";
  buckets["members"]["1"] = "{}";
  buckets["meta"] = {{"consistent_index", backup::EncodeNumber(1000)},
                     {"confState", "{}"},
                     {"storageVersion", "3.6.0"},
                     {"term", backup::EncodeNumber(4)}};
  return buckets;
}

// As `etcdctl snapshot save` writes it.
std::string WithHash(const std::string& database) {
  backup::Sha256 hash;
  hash.Add(database);
  return database + hash.End();
}

void FlipBit(size_t at, uint64_t bit, std::string* bytes) {
  (*bytes)[at] = static_cast<char>((*bytes)[at] ^ (1 << bit));
}

class RestoreTest : public ::testing::Test, public datadir::FolderMembers {
 protected:
  explicit RestoreTest(size_t size = 3) : FolderMembers(size) {
    options_.backup = kBackup;
    options_.folder = folder_;
    speaks_ = {version::kFirst, version::kGuardedCommands};
  }
  ~RestoreTest() override { End(); }

  void Use(size_t i, const std::function<void(env::sim::Process&)>& use) {
    Offline(i, use, [this] { restoring_.reset(); });
  }
  void WriteFile(size_t i, const std::string& path, const std::string& bytes) {
    Use(i, [&](env::sim::Process& process) {
      EXPECT_TRUE(env::ReplaceFile(process.env().files, path, bytes).ok());
    });
  }
  // The power fails at the file operation `power_fails_at`, unless that is 0.
  Result<Restored> RestoreIn(size_t i, uint64_t power_fails_at = 0) {
    Result<Restored> result = Status(StatusCode::kAborted, "the power failed");
    Use(i, [&](env::sim::Process& process) {
      if (power_fails_at > 0) process.CrashAtFileOperation(power_fails_at, CrashKind::kPower);
      options_.identity = NewIdentity(i);
      restoring_ = Restore(process.env(), options_,
                           [&](Result<Restored> restored) { result = std::move(restored); });
    });
    return result;
  }
  Result<Restored> RestoreFrom(size_t i, const std::string& bytes) {
    WriteFile(i, kBackup, bytes);
    return RestoreIn(i);
  }
  void RemoveMember(size_t i) {
    Use(i, [](env::sim::Process& process) {
      for (const char* folder : {"/data", kOtherDisk}) {
        EXPECT_TRUE(env::RemoveTree(process.env().files, folder).ok());
      }
      EXPECT_TRUE(process.env().files.SyncDirectory("/").ok());
      process.Crash(CrashKind::kPower);  // the simulated disk forgets its past
    });
  }
  // Interrupts a restore at each of its file operations, until one has made a member nevertheless.
  // Each of the others must be possible again.
  void InterruptEverywhere() {
    WriteFile(0, kBackup, WithHash(WriteBuckets(Example())));
    bool complete = false;
    for (uint64_t operation = 1; !complete; ++operation) {
      ASSERT_LT(operation, 1000u);
      const auto first = RestoreIn(0, operation);
      Use(0, [&](env::sim::Process& process) {
        const auto found = datadir::ReadIdentity(process.env().files, "/data");
        complete = found.ok();
        EXPECT_TRUE(!found.ok() || found->identity.complete);
      });
      if (complete) continue;
      EXPECT_FALSE(first.ok());
      const auto again = RestoreIn(0);
      ASSERT_TRUE(again.ok()) << operation << ": " << again.status();
      RemoveMember(0);
    }
  }
  // Restores all members and starts them. Returns the leader.
  size_t BeginAll(const Buckets& buckets) {
    for (size_t i = 0; i < size_; ++i) {
      const auto restored = RestoreFrom(i, WithHash(WriteBuckets(buckets)));
      EXPECT_TRUE(restored.ok()) << restored.status();
    }
    for (size_t i = 0; i < size_; ++i) Begin(i);
    size_t leader = 0;
    EXPECT_TRUE(Until([&] {
      for (leader = 0; leader < size_ && !Leads(leader);) ++leader;
      return leader < size_;
    }));
    return leader;
  }
  Status PutKey(size_t leader, const std::string& key, int64_t lease = 0) {
    etcdserverpb::PutRequest put = PutOf(key, "new");
    put.set_lease(lease);
    return ProposeAndWait(leader, command::Kind::kPut, put);
  }
  const mvcc::Store& StoreOf(size_t i) { return members_[i]->store(); }

  datadir::RestoreOptions options_;
  std::shared_ptr<void> restoring_;
};

class LoneRestoreTest : public RestoreTest {
 protected:
  LoneRestoreTest() : RestoreTest(1) {}
};

TEST_F(RestoreTest, AllMembersGetEverythingAndGoOn) {
  const size_t leader = BeginAll(Example());
  ASSERT_LT(leader, size_);
  ASSERT_TRUE(Until([&] {
    return std::ranges::all_of(members_, [&](auto* member) {
      return member->store().applied() == members_[leader]->store().applied();
    });
  }));
  std::vector<uint64_t> hashes;
  hashes.reserve(members_.size());
  for (member::GroupMember* member : members_) hashes.push_back(*member->store().Hash());
  EXPECT_EQ(hashes, std::vector(size_, hashes.front()));

  member::GroupMember& member = *members_[leader];
  EXPECT_EQ(member.store().revision(), 302);
  EXPECT_EQ(member.store().stats().keys, 99);
  const auto at = [&](int64_t revision) {
    std::string value;
    EXPECT_TRUE(member.store()
                    .Range({.keys = {"k50", ""}, .revision = revision},
                           [&](const mvcc::KeyValue& kv) { value = kv.value; })
                    .ok());
    return value;
  };
  EXPECT_EQ(at(152), "value 152");
  EXPECT_EQ(at(153), "value 153");
  EXPECT_EQ(at(301), "value 154");
  EXPECT_EQ(at(302), "");
  EXPECT_EQ(member.lessor().Find(kLease)->ttl, 1000);
  EXPECT_EQ(member.lessor().Find(kLease)->remaining, 600);
  EXPECT_EQ(member.lessor().KeyCount(kLease), 10u);
}

// A machine with an empty disk would otherwise vote with the restored members, and begin without the
// data.
TEST_F(RestoreTest, OnlyMembersWithTheSameDataAreOneCluster) {
  const std::string bytes = WithHash(WriteBuckets(Example()));
  const auto cluster = [&](size_t i, const std::string& backup) {
    const auto restored = RestoreFrom(i, backup);
    EXPECT_TRUE(restored.ok()) << restored.status();
    return restored.ok() ? restored->identity.cluster : ClusterId(0);
  };
  const ClusterId first = cluster(0, bytes);
  EXPECT_NE(first, NewIdentity(0).cluster) << "as a member without data begins";
  EXPECT_EQ(cluster(1, bytes), first);
  RemoveMember(1);
  Buckets other = Example();
  Delete("k51", 303, &other);
  EXPECT_NE(cluster(1, WithHash(WriteBuckets(other))), first);
  options_.bump_revision = 1000;
  EXPECT_NE(cluster(2, bytes), first);
}

// Users and roles can be used at once, although the cluster has not agreed on a version yet.
TEST_F(LoneRestoreTest, UsersRolesAndAlarmsAreBack) {
  BeginAll(Example());
  auth::Directory directory(StoreOf(0));
  EXPECT_TRUE(directory.enabled());
  EXPECT_EQ(directory.revision(), 9u);
  EXPECT_EQ(directory.token_secret(), "") << "whoever has the backup could compute any other";
  EXPECT_EQ(directory.FindUser("root")->password_hash, "$2a$10$hash");
  EXPECT_EQ(directory.FindUser("ann")->roles, (std::vector<std::string>{"app", "reader"}));
  EXPECT_TRUE(directory.MayWrite({"ann"}, {"/a/1", ""}).ok());
  EXPECT_FALSE(directory.MayWrite({"ann"}, {"/b", ""}).ok());
  EXPECT_TRUE(alarm::Alarms(StoreOf(0)).IsRaised({alarm::Type::kNoSpace, NodeId(5)}));
  EXPECT_GE(version::Versions(StoreOf(0), {version::kFirst, version::kGuardedCommands}).agreed(),
            version::kGuardedCommands);
}

TEST_F(LoneRestoreTest, HashesThatCannotLogInAreDroppedOrNamed) {
  Buckets buckets = Example();
  const std::string rest(53, 'x');
  for (const backup::User& user : {backup::User{"none", "$2a$17$" + rest, true, {}},
                                   backup::User{"slow", "$2a$17$" + rest, false, {}},
                                   backup::User{"usual", "$2a$16$" + rest, false, {}}}) {
    buckets["authUsers"][user.name] = backup::Encode(user).value;
  }
  const auto restored = RestoreFrom(0, WithHash(WriteBuckets(buckets)));
  ASSERT_TRUE(restored.ok()) << restored.status();
  EXPECT_EQ(restored->warnings.size(), 1u);
  EXPECT_THAT(Describe(*restored), HasSubstr("the user \"slow\" cannot log in"));
  Begin(0);
  EXPECT_EQ(auth::Directory(StoreOf(0)).FindUser("none")->password_hash, "");
}

TEST_F(LoneRestoreTest, TheFreezeOfAMigrationIsLeftOut) {
  Buckets buckets = Example();
  for (const alarm::Type type : {alarm::Type::kNoSpace, alarm::Type::kCorrupt}) {
    const backup::Record record = backup::Encode(alarm::Alarm{type, kFreezer});
    buckets["alarm"][record.key] = record.value;
  }
  const auto restored = RestoreFrom(0, WithHash(WriteBuckets(buckets)));
  EXPECT_THAT(Describe(*restored), HasSubstr("frozen by `cairn migrate`"));
  Begin(0);
  EXPECT_EQ(alarm::Alarms(StoreOf(0)).Get(alarm::Type::kNone),
            (std::vector<alarm::Alarm>{{alarm::Type::kNoSpace, NodeId(5)}}));
}

// Whatever a power failure leaves is not taken for a member, and does not hinder the next try.
TEST_F(LoneRestoreTest, AnInterruptedRestoreIsRepeated) {
  InterruptEverywhere();
  // Everything else was durable before the identity.
  Begin(0);
  ASSERT_TRUE(opened_[0].ok()) << opened_[0];
  ASSERT_TRUE(Until([&] { return Leads(0); }));
  EXPECT_EQ(StoreOf(0).stats().keys, 99);
}

// The log on another disk may survive when the data directory does not. It must not count as that
// of another member.
TEST_F(LoneRestoreTest, AnInterruptedRestoreIsRepeatedWithALogOnAnotherDisk) {
  options_.folder.wal_dir = kOtherDisk;
  InterruptEverywhere();
  Use(0, [](env::sim::Process& process) {
    auto found = datadir::ReadIdentity(process.env().files, "/data");
    ASSERT_TRUE(found.ok()) << found.status();
    const Status whose = datadir::CheckWhoseLog(process.env().files, kOtherDisk, &found->identity);
    EXPECT_TRUE(whose.ok()) << whose;
  });
}

TEST_F(LoneRestoreTest, AFolderWithDataIsRefused) {
  const std::string bytes = WithHash(WriteBuckets(Example()));
  ASSERT_TRUE(RestoreFrom(0, bytes).ok());
  const auto again = RestoreFrom(0, bytes);
  EXPECT_EQ(again.status().code(), StatusCode::kFailedPrecondition);
  EXPECT_THAT(again.status().message(), HasSubstr("holds data already"));
  // The log's folder is looked at too.
  options_.folder.data_dir = "/other";
  options_.folder.wal_dir = datadir::kWal;
  EXPECT_EQ(RestoreFrom(0, bytes).status().code(), StatusCode::kFailedPrecondition);
  Begin(0);
  EXPECT_TRUE(Until([&] { return Leads(0); })) << "nothing was changed";
}

TEST_F(LoneRestoreTest, AFailureLeavesNothing) {
  Buckets buckets = Example();
  buckets["key"].rbegin()->second = "no record";
  const auto restored = RestoreFrom(0, WithHash(WriteBuckets(buckets)));
  EXPECT_EQ(restored.status().code(), StatusCode::kDataLoss);
  EXPECT_THAT(restored.status().message(), HasSubstr("\"/backup.db\" is damaged: a record in its"));
  const auto again = RestoreFrom(0, WithHash(WriteBuckets(Example())));
  EXPECT_TRUE(again.ok()) << again.status();
}

TEST_F(LoneRestoreTest, OtherFilesAreNamedForWhatTheyAre) {
  const std::string database = WriteBuckets(Example()), whole = WithHash(database);
  std::string flipped = whole;
  FlipBit(5 * bolt::kPageBytes + 200, 0, &flipped);
  Buckets without = Example();
  without.erase("lease");
  for (const auto& [bytes, says] : std::vector<std::pair<std::string, std::string>>{
           {"", "is empty"},
           {std::string(100'000, '\0'), "begins with zeros"},
           {"some text\n", "is not a backup of etcd"},
           {"\x1f\x8b\x08 and so on", "gunzip"},
           {database, "--skip-hash-check"},
           {whole.substr(0, whole.size() / 2), "its end is missing"},
           {whole.substr(0, whole.size() - 5), "no hash"},
           {flipped, "does not match the hash"},
           {WithHash(WriteBuckets(without)), "has no bucket `lease`"},
           {WithHash(WriteBuckets({{"other", {{"a", "b"}}}})), "has no bucket `meta`"}}) {
    const auto restored = RestoreFrom(0, bytes);
    ASSERT_FALSE(restored.ok()) << says;
    EXPECT_THAT(restored.status().message(), HasSubstr(says));
    EXPECT_THAT(restored.status().message(), HasSubstr("backup.db"));
  }
  options_.backup = "/data";
  Use(0, [](env::sim::Process& process) {
    EXPECT_TRUE(process.env().files.CreateDirectories("/data").ok());
  });
  EXPECT_THAT(RestoreIn(0).status().message(), HasSubstr("is a directory"));
  options_.backup = "/none";
  EXPECT_EQ(RestoreIn(0).status().code(), StatusCode::kNotFound);
}

// Of what was compacted the file may still hold some or nothing.
TEST_F(LoneRestoreTest, ACompactionCountsOnceItIsScheduled) {
  Buckets buckets = Example();
  buckets["meta"]["finishedCompactRev"] = backup::EncodeRevision({100, 0});
  buckets["meta"]["scheduledCompactRev"] = backup::EncodeRevision({303, 0});
  BeginAll(buckets);
  EXPECT_EQ(StoreOf(0).compacted_revision(), 303);
  EXPECT_EQ(StoreOf(0).revision(), 303);
  EXPECT_EQ(StoreOf(0).stats().keys, 99);
}

TEST_F(LoneRestoreTest, TheRevisionCanBeRaised) {
  options_.bump_revision = 1'000'000;
  BeginAll(Example());
  EXPECT_EQ(StoreOf(0).revision(), 1'000'302);
  EXPECT_EQ(StoreOf(0).compacted_revision(), 1'000'302);
  EXPECT_EQ(StoreOf(0).stats().keys, 99);
  Kill(0);
  // etcdutl does the same with a revision without a change.
  Buckets buckets = Example();
  buckets["key"][backup::EncodeRevision({5000, 0})] = "";
  RemoveMember(0);
  options_.bump_revision = 0;
  BeginAll(buckets);
  EXPECT_EQ(StoreOf(0).revision(), 5000);
}

// As in etcd, the key stays, and no lease ends it.
TEST_F(LoneRestoreTest, AKeyMayNameALeaseThatHasEnded) {
  Buckets buckets = Example();
  buckets["auth"]["authEnabled"] = backup::EncodeFlag(false);
  buckets["alarm"].clear();
  Put("old", 400, 1, kEndedLease, &buckets);
  BeginAll(buckets);
  EXPECT_EQ(members_[0]->lessor().Find(kEndedLease), std::nullopt);
  int64_t lease = 0;
  ASSERT_TRUE(members_[0]
                  ->store()
                  .Range({.keys = {"old", ""}}, [&](const mvcc::KeyValue& kv) { lease = kv.lease; })
                  .ok());
  EXPECT_EQ(lease, kEndedLease);
  Status put = PutKey(0, "old", kLease);
  EXPECT_TRUE(put.ok()) << put;
  EXPECT_EQ(members_[0]->lessor().KeyCount(kLease), 11u);
  put = PutKey(0, "old");
  EXPECT_TRUE(put.ok()) << put;
  EXPECT_EQ(members_[0]->lessor().KeyCount(kLease), 10u);
}

// Without the hash, damage may look like data. It must not do more.
TEST_F(LoneRestoreTest, FlippedBitsAreSurvived) {
  const std::string whole = WriteBuckets(Example());
  options_.check_hash = false;
  Random random(3);
  size_t restored = 0;
  for (int i = 0; i < 300; ++i) {
    std::string bytes = whole;
    const size_t at = 3 * bolt::kPageBytes + random.Below(bytes.size() - 3 * bolt::kPageBytes);
    FlipBit(at, random.Below(8), &bytes);
    if (!RestoreFrom(0, bytes).ok()) continue;
    ++restored;
    RemoveMember(0);
  }
  EXPECT_GT(restored, 0u);
}

}  // namespace
}  // namespace cairn::etcd::restore::restore_test
