#include "src/services/etcd/backup/database.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <atomic>
#include <map>
#include <string>
#include <utility>

#include "src/services/etcd/backup/records.h"
#include "src/services/etcd/bolt/file_harness.h"
#include "src/store/alarm/alarms.h"
#include "src/store/auth/records.h"
#include "src/store/lease/lessor.h"
#include "src/store/mvcc/store_harness.h"

namespace cairn::etcd::backup::database_test {
namespace {

using ::testing::HasSubstr;

class DatabaseTest : public ::testing::Test {
 protected:
  Result<std::unique_ptr<Database>> Open() {
    h_.FlushAll();
    env::FileSystem& files = h_.host().process()->env().files;
    EXPECT_TRUE(files.CreateDirectories("/data/backup").ok());
    auto state = mvcc::tables::OpenToRead(files, "/data/store");
    EXPECT_TRUE(state.ok());
    auto database = Database::Open(*std::move(state), files, "/data/backup", stop_);
    while (database.ok()) {
      const Result<bool> more = (*database)->Plan(1);  // so that it pauses at every place
      if (!more.ok()) return more.status();
      if (!*more) break;
    }
    return database;
  }
  bolt::Buckets Read() {
    auto database = Open();
    EXPECT_TRUE(database.ok()) << database.status();
    std::string file;
    while (true) {
      const Result<std::string> bytes = (*database)->Read(10'000);
      EXPECT_TRUE(bytes.ok()) << bytes.status();
      if (!bytes.ok() || bytes->empty()) break;
      file += *bytes;
    }
    EXPECT_EQ(file.size(), (*database)->bytes());
    return bolt::CheckedFile(file).Read();
  }
  void Apply(const std::function<void(mvcc::WriteTxn&)>& change) {
    mvcc::WriteTxn& txn = h_.store().Begin(h_.next());
    change(txn);
    txn.Commit();
  }

  mvcc::StoreHarness h_{1};
  std::atomic<bool> stop_ = false;
};

// "key@main.sub=value", or without a value for a deletion.
std::vector<std::string> Changes(const bolt::Pairs& bucket) {
  std::vector<std::string> changes;
  for (const auto& [key, value] : bucket) {
    const auto change = DecodeChange(key, value);
    EXPECT_TRUE(change);
    if (!change) continue;
    changes.push_back(std::string(change->kv.key) + "@" + std::to_string(change->revision.main) +
                      "." + std::to_string(change->revision.sub) +
                      (change->deleted ? "" : "=" + std::string(change->kv.value)));
  }
  return changes;
}

TEST_F(DatabaseTest, AnEmptyStore) {
  const bolt::Buckets buckets = Read();
  EXPECT_EQ(buckets.size(), 10u);
  for (const auto& [name, records] : buckets) EXPECT_EQ(records.size(), name == "auth" ? 2u : 0u);
}

TEST_F(DatabaseTest, TheWholeHistoryInItsOrder) {
  h_.Put("b", "1");
  h_.Put("a", "2");
  h_.Put("b", "3");
  h_.Delete("a");
  Apply([](mvcc::WriteTxn& txn) {
    ASSERT_TRUE(txn.Put("y", "5", 0).ok());
    ASSERT_TRUE(txn.Put("x", "6", 0).ok());
  });
  const bolt::Buckets buckets = Read();
  EXPECT_THAT(Changes(buckets.at("key")), ::testing::ElementsAre("b@2.0=1", "a@3.0=2", "b@4.0=3",
                                                                 "a@5.0", "y@6.0=5", "x@6.1=6"));
  EXPECT_TRUE(buckets.at("meta").empty());
}

TEST_F(DatabaseTest, WhatACompactionHidesIsNotInIt) {
  h_.Put("changed", "1");
  h_.Put("changed", "2");
  h_.Put("deleted before", "3");
  h_.Delete("deleted before");
  h_.Put("deleted then", "5");
  h_.Delete("deleted then");  // revision 7
  h_.Put("changed", "7");
  h_.FlushAll();
  h_.Compact(7);
  const bolt::Buckets buckets = Read();
  EXPECT_THAT(Changes(buckets.at("key")),
              ::testing::ElementsAre("changed@3.0=2", "deleted then@7.0", "changed@8.0=7"));
  const std::string revision = EncodeRevision({7, 0});
  EXPECT_EQ(buckets.at("meta"),
            (bolt::Pairs{{"finishedCompactRev", revision}, {"scheduledCompactRev", revision}}));
}

// Hidden versions lie between those of the backup. With a few the files are walked, with many searched.
TEST_F(DatabaseTest, VersionsThatLieCloseOrFarApart) {
  const std::string large(100'000, 'v');
  std::vector<std::string> expected;
  for (const int rewrites : {2, 100}) {
    expected.clear();
    for (const std::string& key : {std::string("c"), std::string("a\0b", 3), std::string("a")}) {
      for (int i = 0; i < rewrites; ++i) h_.Put(key, "old");
      const std::string value = key == "c" ? large : key;
      h_.Put(key, value);
      expected.push_back(key + "@" + std::to_string(h_.store().revision()) + ".0=" + value);
    }
    h_.FlushAll();
    h_.Compact(h_.store().revision());
    EXPECT_TRUE(Changes(Read().at("key")) == expected) << rewrites;
  }
}

TEST_F(DatabaseTest, LeasesUsersRolesAndAlarms) {
  lease::Lessor lessor(h_.store());
  alarm::Alarms alarms(h_.store());
  const alarm::Alarm alarm{alarm::Type::kNoSpace, NodeId(0xabc)};
  const auth::Role role{{{auth::Access::kWrite, "a", "b"}}};
  Apply([&](mvcc::WriteTxn& txn) {
    ASSERT_TRUE(lessor.Grant(txn, 8, 600).ok());
    ASSERT_TRUE(lessor.Grant(txn, 7, 60).ok());
    lessor.Checkpoint(txn, 7, 50);
    ASSERT_TRUE(txn.Put("k", "v", 7).ok());
    alarms.Activate(txn, alarm);
    txn.SetSystem(auth::kStateKey, auth::Encode(auth::State{true, 9, "secret"}));
    txn.SetSystem(std::string(auth::kUserPrefix) + "ann",
                  auth::Encode(auth::User{"hash", false, 3, {"r"}}));
    txn.SetSystem(std::string(auth::kRolePrefix) + "r", auth::Encode(role));
  });
  const bolt::Buckets buckets = Read();
  const auto expect = [&](std::string_view bucket, std::vector<Record> records) {
    bolt::Pairs pairs;
    for (Record& record : records) pairs[std::move(record.key)] = std::move(record.value);
    EXPECT_EQ(buckets.at(std::string(bucket)), pairs) << bucket;
  };
  expect(kLeaseBucket, {Encode(Lease{7, 60, 50}), Encode(Lease{8, 600, 0})});
  expect(kAlarmBucket, {Encode(alarm)});
  expect(kAuthBucket, {{"authEnabled", EncodeFlag(true)}, {"authRevision", EncodeNumber(9)}});
  expect(kUsersBucket, {Encode(User{"ann", "hash", false, {"r"}})});
  expect(kRolesBucket, {Encode(Role{"r", role.permissions})});
  for (const auto& [name, records] : buckets) {
    for (const auto& [key, value] : records) EXPECT_THAT(value, Not(HasSubstr("secret")));
  }
}

TEST_F(DatabaseTest, ItEndsSoonWhenItIsNotWanted) {
  for (int i = 0; i < 100; ++i) h_.Put("k" + std::to_string(i), "v");
  auto database = Open();
  ASSERT_TRUE(database.ok());
  stop_ = true;
  EXPECT_EQ((*database)->Read(1 << 20).status().code(), StatusCode::kCancelled);
}

}  // namespace
}  // namespace cairn::etcd::backup::database_test
