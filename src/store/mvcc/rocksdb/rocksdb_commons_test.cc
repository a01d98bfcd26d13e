// What one more database costs, and that it does not wait for the others.
#include <rocksdb/env.h>
#include <rocksdb/file_system.h>
#include <sys/resource.h>
#include <sys/stat.h>

#include <atomic>
#include <chrono>
#include <future>
#include <thread>

#include "src/store/mvcc/rocksdb/merge_priority.h"
#include "src/store/mvcc/rocksdb/rocksdb_files_harness.h"

namespace cairn::mvcc::rocksdb_commons_test {
namespace {

namespace fs = std::filesystem;

class RocksDbCommonsTest : public RocksDbTest {
 protected:
  int Descriptors() const {
    int count = 0;
    for (const auto& fd : fs::directory_iterator("/proc/self/fd")) {
      std::error_code closed;
      count += fs::read_symlink(fd, closed).string().starts_with(fs::canonical(folder_).string())
                   ? 1
                   : 0;
    }
    return count;
  }
};

TEST_F(RocksDbCommonsTest, ASmallDatabaseTakesLittleDisk) {
  Open({});
  Put(0, 1, 10, "a");
  Open({});
  int64_t bytes = 0;
  for (const auto& file : fs::recursive_directory_iterator(folder_)) {
    struct stat facts {};
    if (::stat(file.path().c_str(), &facts) == 0) bytes += facts.st_blocks * 512;
  }
  EXPECT_LT(bytes, 512 << 10);
}

TEST_F(RocksDbCommonsTest, TablesBeyondTheDescriptorsAreStillRead) {
  const RocksDbOptions options = Shared({}, /*table_descriptors=*/2);
  Open(options);
  const int without_tables = Descriptors();
  EXPECT_LE(without_tables, 4);
  for (uint64_t i = 0; i < 4; ++i) Put(i, 4, 100, std::to_string(i));
  Open(options);  // the closed one has returned its descriptors
  for (uint64_t i = 0; i < 100; ++i) EXPECT_EQ(Latest(i), std::to_string(i % 4));
  EXPECT_EQ(Descriptors(), without_tables + 2);
}

// Occupies all threads that merge, as long merges of other stores do.
class OtherMerges {
 public:
  OtherMerges() {
    const int threads = env_.GetBackgroundThreads(rocksdb::Env::LOW);
    for (int i = 0; i < threads; ++i) env_.Schedule(&Merge, this);
    while (running_ < threads) std::this_thread::yield();
  }
  ~OtherMerges() {
    release_.set_value();
    while (running_ > 0) std::this_thread::yield();
  }

  bool AMergeWaits() const { return env_.GetThreadPoolQueueLen() > 0; }
  bool StillRun() const { return !gave_up_; }

 private:
  static void Merge(void* argument) {
    auto& self = *static_cast<OtherMerges*>(argument);
    ++self.running_;
    // So a test that waits for them fails, and does not hang.
    const auto patience = std::chrono::seconds(30);
    if (self.released_.wait_for(patience) == std::future_status::timeout) self.gave_up_ = true;
    --self.running_;
  }

  rocksdb::Env& env_ = *rocksdb::Env::Default();
  std::promise<void> release_;
  const std::shared_future<void> released_ = release_.get_future();
  std::atomic<int> running_ = 0;
  std::atomic<bool> gave_up_ = false;
};

// A store closes on the loop, so all other stores would wait too.
TEST_F(RocksDbCommonsTest, ClosingDropsAMergeThatWaitsForAThread) {
  Open({});
  const OtherMerges others;
  while (!others.AMergeWaits() && others.StillRun()) Put(0, 1, 10, "a");
  Open({});
  EXPECT_TRUE(others.StillRun());
  EXPECT_EQ(Latest(9), "a");
}

TEST_F(RocksDbCommonsTest, StopReclaimingDropsAMergeThatWaitsForAThread) {
  Open({});
  for (const char* value : {"a", "b"}) Put(0, 1, 10, value, Family::kVersions);
  const OtherMerges others;
  auto removed = std::async(std::launch::async, [this] { return files_->RemoveHidden(true); });
  while (!others.AMergeWaits() && others.StillRun()) std::this_thread::yield();
  files_->StopReclaiming();
  EXPECT_EQ(removed.get().code(), StatusCode::kCancelled);
  EXPECT_TRUE(others.StillRun());
}

// Notes the priority of the thread that has made the latest table in the database.
class TableWriters final : public rocksdb::FileSystemWrapper {
 public:
  TableWriters() : FileSystemWrapper(rocksdb::FileSystem::Default()) {}
  const char* Name() const override { return "TableWriters"; }
  rocksdb::IOStatus NewWritableFile(const std::string& path, const rocksdb::FileOptions& options,
                                    std::unique_ptr<rocksdb::FSWritableFile>* file,
                                    rocksdb::IODebugContext* debug) override {
    if (path.ends_with(".sst")) nice = getpriority(PRIO_PROCESS, 0);
    return FileSystemWrapper::NewWritableFile(path, options, file, debug);
  }
  std::atomic<int> nice = 0;
};

TEST(MergeThreads, LeaveTheFileSystemAsItIs) {
  const std::shared_ptr<rocksdb::FileSystem> files = std::make_shared<TableWriters>();
  EXPECT_EQ(WithThreadForEachMerge(rocksdb::NewCompositeEnv(files))->GetFileSystem(), files);
}

TEST_F(RocksDbCommonsTest, OnlyAMergeThatNobodyWaitsForYields) {
  const int normal = getpriority(PRIO_PROCESS, 0);
  const auto writers = std::make_shared<TableWriters>();
  Open({.file_system = writers});
  // Often enough for each of RocksDB's threads.
  for (int round = 0; round < 8; ++round) {
    const bool awaited = round >= 4;
    files_->SetMergesAwaited(awaited);
    for (const char* value : {"a", "b"}) Put(0, 1, 10, value, Family::kVersions);
    ASSERT_TRUE(files_->RemoveHidden(true).ok());
    if (awaited) {
      EXPECT_EQ(writers->nice, normal);
    } else {
      EXPECT_GE(writers->nice, 7);
    }
  }
}

}  // namespace
}  // namespace cairn::mvcc::rocksdb_commons_test
