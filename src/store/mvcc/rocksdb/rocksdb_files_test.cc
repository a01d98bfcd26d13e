#include "src/store/mvcc/rocksdb/rocksdb_files.h"

#include <fcntl.h>
#include <gtest/gtest.h>
#include <sys/uio.h>
#include <unistd.h>

#include <cerrno>
#include <filesystem>
#include <fstream>
#include <memory>
#include <string>
#include <vector>

#include "src/store/mvcc/codec.h"
#include "src/store/mvcc/rocksdb/rocksdb_files_harness.h"

namespace cairn::mvcc::rocksdb_files_test {
namespace {

uint64_t BytesWritten() {
  std::ifstream io("/proc/self/io");
  std::string name;
  uint64_t bytes = 0;
  while (io >> name >> bytes) {
    if (name == "wchar:") return bytes;
  }
  return 0;
}

// One sector of the manifest's last edit is missing. RocksDB itself takes that for damage.
TEST_F(RocksDbTest, AManifestWhoseLastRecordIsTornIsNotDamaged) {
  Open({});
  Put(0, 1, 100, "value");
  files_.reset();
  std::string name;
  std::ifstream(folder_ + "/db/CURRENT") >> name;
  const std::string path = folder_ + "/db/" + name;
  const auto whole = std::filesystem::file_size(path);
  const auto append = [&](const std::string& edit) {
    // The beginning of a record of 600 bytes whose checksum is wrong.
    std::ofstream(path, std::ios::binary | std::ios::app)
        << std::string("\x01\x02\x03\x04\x58\x02\x01", 7) << edit;
  };
  append(std::string(600, 'x'));
  EXPECT_EQ(OpenRocksDbFiles(folder_, {}).status().code(), StatusCode::kDataLoss)
      << "the record was complete, so it may have been synced";
  std::filesystem::resize_file(path, whole);
  append(std::string(20, 'x') + std::string(580, '\0'));
  Open({});
  EXPECT_EQ(Latest(99), "value");
}

// RocksDB itself would take it for a new database, and remove the tables.
TEST_F(RocksDbTest, ADatabaseWithoutItsHeadIsDamagedAndLeftAsItIs) {
  Open({});
  Put(0, 1, 1000, "value");
  files_.reset();
  const std::string current = folder_ + "/db/CURRENT";
  std::string head;
  std::ifstream(current) >> head;
  std::filesystem::remove(current);
  const auto opened = OpenRocksDbFiles(folder_, {});
  EXPECT_EQ(opened.status().code(), StatusCode::kDataLoss) << opened.status();
  std::ofstream(current) << head << "\n";
  Open({});
  EXPECT_EQ(Latest(7), "value");
}

// Each batch changes a few keys that are spread over many. A few batches must not cost a copy of
// all keys.
TEST_F(RocksDbTest, FewChangesAmongManyKeysDoNotMoveThemAll) {
  constexpr uint64_t kKeys = 200'000, kFirstBatches = 8, kBatches = 120, kStep = 1000;
  const std::string value(32, 'v');
  Open({.max_overlapping_files = 8});
  // Several batches, because a single one would be below everything that is merged.
  for (uint64_t i = 0; i < kFirstBatches; ++i) Put(i, kFirstBatches, kKeys, value);
  const uint64_t before = BytesWritten();
  for (uint64_t i = 0; i < kBatches; ++i) Put(i, kStep, kKeys, value);
  const uint64_t all = kKeys * (8 + value.size()), changed = all / kStep * kBatches;
  EXPECT_GT(BytesWritten(), before + changed);
  EXPECT_LT(BytesWritten(), before + 5 * all);
}

// Dashboards and etcd's tests take 0 for a missing value.
TEST_F(RocksDbTest, NewFilesHaveASizeToo) {
  Open({});
  EXPECT_GT(files_->SizeBytes(), 0u);
  EXPECT_LT(files_->SizeBytes(), 1u << 20);
}

// All data exists twice while a merge ends, or while someone reads what it has replaced.
TEST_F(RocksDbTest, WhatAMergeHasReplacedDoesNotCount) {
  constexpr int kVersions = 20'000;
  Open({});
  std::string key;
  for (int first = 0; first < 2; ++first) {
    auto batch = files_->NewBatch();
    for (int i = first; i < kVersions; i += 2) {
      EncodeVersionKey(Key(static_cast<uint64_t>(i)), {i + 1, 0}, &key);
      batch->Put(Family::kVersions, key, Key(static_cast<uint64_t>(i * 7919 % kVersions)));
    }
    ASSERT_TRUE(batch->Commit().ok());
  }
  const uint64_t before = files_->SizeBytes();
  const auto reader = files_->NewCursor(Family::kVersions);
  reader->Seek("");
  ASSERT_TRUE(files_->RemoveHidden(true).ok());
  EXPECT_LT(files_->SizeBytes(), before + before / 4);
  EXPECT_TRUE(reader->Valid());
}

// Earlier releases kept the family `latest` in levels.
TEST_F(RocksDbTest, FilesInLevelsAreReadAndGoneOnWith) {
  {
    const PlainDatabase db(folder_);
    rocksdb::ColumnFamilyHandle* latest = db.handle(Family::kLatest);
    const auto put = [&](uint64_t step, const std::string& value) {
      for (uint64_t i = 0; i < 1000; i += step) {
        ASSERT_TRUE(db->Put({}, latest, Key(i), value).ok());
      }
      ASSERT_TRUE(db->Flush({}, latest).ok());
    };
    put(1, "first");
    ASSERT_TRUE(db->CompactRange({}, latest, nullptr, nullptr).ok());
    put(2, "second");
  }
  Open({});
  EXPECT_EQ(Latest(501), "first");
  EXPECT_EQ(Latest(500), "second");
  for (uint64_t i = 0; i < 20; ++i) Put(3, 100, 1000, "third" + std::to_string(i));
  Open({});
  EXPECT_EQ(Latest(501), "first");
  EXPECT_EQ(Latest(500), "second");
  EXPECT_EQ(Latest(503), "third19");
  EXPECT_TRUE(files_->Verify().ok());
}

// Removes the files from the page cache. False if the file system keeps them there.
bool DropFromPageCache(const std::string& folder) {
  bool dropped = false;
  for (const auto& file : std::filesystem::directory_iterator(folder)) {
    if (file.path().extension() != ".sst") continue;
    const int fd = ::open(file.path().c_str(), O_RDONLY | O_CLOEXEC);
    EXPECT_GE(fd, 0);
    EXPECT_EQ(::fdatasync(fd), 0);
    EXPECT_EQ(::posix_fadvise(fd, 0, 0, POSIX_FADV_DONTNEED), 0);
    char byte = 0;
    const iovec part{&byte, 1};
    dropped |= ::preadv2(fd, &part, 1, 0, RWF_NOWAIT) < 0 && errno == EAGAIN;
    ::close(fd);
  }
  return dropped;
}

TEST_F(RocksDbTest, WhatTheDiskHasIsNotWaitedFor) {
  constexpr uint64_t kKeys = 20'000;
  const std::string value(1000, 'v');
  Open({});
  Put(0, 1, kKeys, value);
  Open({.block_cache_bytes = 64 << 10});
  const bool dropped = DropFromPageCache(DataFolder(folder_));
  const auto now = [&](const std::string& key) {
    std::string found;
    const auto got = files_->GetNow(Family::kLatest, key, &found);
    EXPECT_TRUE(got.ok()) << got.status();
    if (!got.ok() || !got->has_value()) return std::string("would wait");
    return **got ? found : std::string("none");
  };
  // One of many keys is enough, because the system may have read some ahead, and keeps on reading.
  size_t would_wait = dropped ? 0 : 1;
  for (uint64_t i = 0; dropped && i < kKeys; i += 500) would_wait += now(Key(i)) == "would wait";
  EXPECT_GT(would_wait, 0u);
  EXPECT_EQ(Latest(7'000), value);
  EXPECT_EQ(now(Key(7'000)), value);
  EXPECT_EQ(now("no such key"), "none");  // the filter says so
  for (uint64_t i = 0; i < kKeys; ++i) (void)Latest(i);
  // This is far more than the block cache holds.
  EXPECT_EQ(now(Key(7'000)), value);
  EXPECT_EQ(now(Key(100)), value);
  if (!dropped) GTEST_SKIP() << "this file system keeps all files in memory";
}

}  // namespace
}  // namespace cairn::mvcc::rocksdb_files_test
