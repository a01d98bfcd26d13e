// When a database proves that nothing is missing. tests/integration/migrate_test.py has real etcds.
#include "src/operations/imports/etcd/final_state.h"

#include <gtest/gtest.h>
#include <unistd.h>

#include <cstring>

#include "src/env/posix/file.h"
#include "src/operations/imports/etcd/freeze.h"
#include "src/operations/imports/etcd/live_database.h"
#include "src/services/etcd/bolt/buckets_harness.h"

namespace cairn::etcd::migration::final_state_test {
namespace {

using Revisions = std::vector<mvcc::Revision>;

mvcc::Change PutAt(mvcc::Revision revision) {
  return {.kv = {"key", "value", 2, revision.main, 1, 0}, .revision = revision};
}

// The database has revisions 2 to 5, with two changes each. The snapshot ended with revision 3.
class FinalStateTest : public ::testing::Test {
 protected:
  FinalStateTest() {
    for (const char* name : {"meta", "lease", "auth", "authUsers", "authRoles"}) buckets_[name];
    for (const alarm::Alarm& part : kFreeze) buckets_["alarm"][backup::Encode(part).key];
    for (int n = 4; n < 12; ++n) {
      backup::Record record;
      backup::EncodeChange(PutAt({n / 2, n % 2}), &record);
      buckets_["key"][record.key] = record.value;
    }
  }
  ~FinalStateTest() override { EXPECT_TRUE(env::RemoveTree(files_, path_).ok()); }

  void Write(const std::string& bytes) {
    ASSERT_TRUE((*files_.Open(path_, env::OpenMode::kCreate))->WriteAt(0, bytes).ok());
  }
  // Takes the tail one change at a time.
  StatusCode End() {
    Write(bolt::WriteBuckets(buckets_));
    Tail tail;
    const auto read = [&](const bolt::Reader& from) { return ReadTail(from, replay_, &tail, 1); };
    do {
      EXPECT_TRUE(*ReadLiveDatabase(files_, path_, read));
      if (Status s = ApplyTail(tail, replay_); !s.ok()) return s.code();
    } while (!tail.complete);
    return StatusCode::kOk;
  }
  void Watch(const Revisions& revisions) {
    for (const mvcc::Revision at : revisions) ASSERT_TRUE(replay_.Add(PutAt(at)).ok());
  }

  env::posix::PosixFileSystem files_;
  const std::string path_ = ::testing::TempDir() + "final-state-" + std::to_string(::getpid());
  bolt::Buckets buckets_;
  Revisions applied_;
  Replay replay_{3, [this](const mvcc::Change& change) {
                   applied_.push_back(change.revision);
                   return OkStatus();
                 }};
};

TEST_F(FinalStateTest, TheDatabaseCompletesAWatchThatBrokeWithinARevision) {
  Watch({{4, 0}, {4, 0}});
  EXPECT_EQ(replay_.whole(), 3);
  EXPECT_EQ(End(), StatusCode::kOk);
  EXPECT_EQ(applied_, (Revisions{{4, 0}, {4, 1}, {5, 0}, {5, 1}}));
}

TEST_F(FinalStateTest, HalfAFreezeProvesNothing) {
  buckets_["alarm"].erase(backup::Encode(kFreeze.back()).key);
  EXPECT_EQ(End(), StatusCode::kAborted);
}

TEST_F(FinalStateTest, AFreezeThatEtcdHasLeftBehindProvesNothing) {
  Watch({{4, 0}, {4, 1}, {5, 0}, {5, 1}, {6, 0}});
  EXPECT_EQ(End(), StatusCode::kAborted);
}

TEST_F(FinalStateTest, AGapIsNoticed) {
  buckets_["key"].erase(backup::EncodeRevision({5, 0}));
  EXPECT_EQ(End(), StatusCode::kAborted);
}

TEST_F(FinalStateTest, OnlyCertainChangesMayBeCompacted) {
  Watch({{4, 0}, {4, 1}});
  buckets_["meta"]["scheduledCompactRev"] = backup::EncodeRevision({4, 0});
  EXPECT_EQ(End(), StatusCode::kAborted);
  replay_.Confirm(4);
  EXPECT_EQ(End(), StatusCode::kOk);
}

TEST_F(FinalStateTest, ARealCorruptionIsRefused) {
  buckets_["alarm"][backup::Encode(alarm::Alarm{alarm::Type::kCorrupt, NodeId(7)}).key];
  EXPECT_EQ(End(), StatusCode::kFailedPrecondition);
}

TEST_F(FinalStateTest, AReadDuringATransactionOfEtcdDoesNotCount) {
  std::string bytes = bolt::WriteBuckets(buckets_);
  Write(bytes);
  const auto commit = [&](const bolt::Reader& database) {
    bolt::Meta meta;
    char* const at = bytes.data() + sizeof(bolt::PageHeader);
    std::memcpy(&meta, at, sizeof meta);
    meta.transaction = database.transaction() + 1;
    meta.checksum = bolt::MetaChecksum(meta);
    std::memcpy(at, &meta, sizeof meta);
    Write(bytes);
    return Status(StatusCode::kDataLoss, "a page was overwritten");
  };
  EXPECT_FALSE(*ReadLiveDatabase(files_, path_, commit));
}

TEST(Fingerprint, ShowsOtherPasswordsButNoCheckpoints) {
  const auto of = [](int64_t remaining, const std::string& hash) {
    restore::BackupRecords records;
    records.leases = {{1, 60, remaining}};
    records.users = {{"root", hash, false, {}}};
    Settle(/*among_others=*/true, &records);
    return Fingerprint(records, {});
  };
  EXPECT_EQ(of(10, "a"), of(20, "a"));
  EXPECT_NE(of(10, "a"), of(10, "b"));
}

}  // namespace
}  // namespace cairn::etcd::migration::final_state_test
