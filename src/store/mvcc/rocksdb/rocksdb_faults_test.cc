// RocksDB 7.8 has faults that the store's use of it meets. Each test fails when the code that
// avoids one of them is removed.
#include <gtest/gtest.h>
#include <rocksdb/sst_file_writer.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <atomic>
#include <chrono>
#include <filesystem>
#include <fstream>
#include <future>
#include <string>
#include <thread>
#include <vector>

#include "src/store/mvcc/codec.h"
#include "src/store/mvcc/rocksdb/faulty_file_system_harness.h"
#include "src/store/mvcc/rocksdb/rocksdb_files_harness.h"

namespace cairn::mvcc::rocksdb_faults_test {
namespace {

using Kind = FileStep::Kind;

// Longer than anything takes, unless it waits forever.
constexpr std::chrono::seconds kForEver{60};

class RocksDbFaultsTest : public RocksDbTest {
 protected:
  void TearDown() override {
    ReleaseMerges();
    files_.reset();  // it uses what is declared here
  }

  std::string db_folder() const { return DataFolder(folder_); }
  bool IsTable(const std::string& path) const {
    return path.starts_with(db_folder()) && path.ends_with(".sst");
  }
  // Opens the files on a file system in which `decide` may fail each step.
  void OpenFaulty(FaultyFileSystem::Decide decide, RocksDbOptions options = {}) {
    options.file_system = std::make_shared<FaultyFileSystem>(std::move(decide));
    Open(options);
  }
  void PutVersions(uint64_t keys, int64_t revision, const std::string& value) {
    auto batch = files_->NewBatch();
    std::string key;
    for (uint64_t i = 0; i < keys; ++i) {
      EncodeVersionKey(Key(i), {revision, 0}, &key);
      batch->Put(Family::kVersions, key, value);
    }
    const Status s = batch->Commit();
    ASSERT_TRUE(s.ok()) << s;
  }
  size_t CountTables() const {
    const std::filesystem::directory_iterator files(db_folder());
    return static_cast<size_t>(std::count_if(begin(files), end(files), [](const auto& file) {
      return file.path().extension() == ".sst";
    }));
  }
  // From hold_merges_ = true on, merges wait before they write.
  Fault HoldMerges(const FileStep& step) {
    // Ingested tables are linked. Only a merge creates one in the database's folder.
    if (hold_merges_ && step.kind == Kind::kCreate && IsTable(step.path)) {
      merge_held_ = true;
      hold_merges_.wait(true);
    }
    return Fault::kNone;
  }
  void ReleaseMerges() {
    hold_merges_ = false;
    hold_merges_.notify_all();
  }
  template <class Condition>
  static bool Becomes(Condition condition) {
    const auto until = std::chrono::steady_clock::now() + kForEver;
    while (!condition() && std::chrono::steady_clock::now() < until) {
      std::this_thread::sleep_for(std::chrono::milliseconds(1));
    }
    return condition();
  }
  // Whether a thread of this process waits for something.
  static bool Sleeps(pid_t thread) {
    std::ifstream file("/proc/self/task/" + std::to_string(thread) + "/stat");
    const std::string stat{std::istreambuf_iterator<char>(file), {}};
    return stat.find(") S ") != std::string::npos;
  }
  uint64_t Count(Family family, Status* status = nullptr) {
    uint64_t count = 0;
    auto cursor = files_->NewCursor(family);
    for (cursor->Seek(""); cursor->Valid(); cursor->Next()) ++count;
    if (status != nullptr) {
      *status = cursor->status();
    } else {
      EXPECT_TRUE(cursor->status().ok()) << cursor->status();
    }
    return count;
  }

  std::atomic<bool> hold_merges_ = false, merge_held_ = false;
  // For the tests' file systems: `armed_` makes them fail, and `seen_` tells what they have seen.
  std::atomic<bool> armed_ = false, seen_ = false;
};

// While a universal merge runs, a new table may go into a level that the merge empties. Later
// tables went there too, and got that level's old sequence number. It was below that of the entries
// that they had to replace.
TEST_F(RocksDbFaultsTest, NewerBatchesReplaceOlderOnes) {
  constexpr uint64_t kKeys = 10'000;
  const std::string filler(100, '.');
  // Writes one batch for each range. All batches contain the first key, because tables that do not
  // overlap are moved and not merged.
  const auto put = [&](const std::vector<uint64_t>& ranges, uint64_t width) {
    for (const uint64_t from : ranges) {
      auto batch = files_->NewBatch();
      batch->Put(Family::kLatest, "", "");
      for (uint64_t i = from; i < from + width; ++i) {
        batch->Put(Family::kLatest, Key(i), "older" + filler);
      }
      ASSERT_TRUE(batch->Commit().ok());
    }
  };
  const auto merged_to = [&](size_t tables) {
    return Becomes([&] { return CountTables() == tables; });
  };
  OpenFaulty([this](const FileStep& step) { return HoldMerges(step); });
  // RocksDB merges six runs, but leaves out much larger ones. First all keys go to level 6, because
  // there are enough deletions for Reclaim to merge them.
  put({0}, kKeys);
  auto deletions = files_->NewBatch();
  for (uint64_t i = 0; i < kKeys / 2; ++i) deletions->Delete(Family::kLatest, Key(i) + "none");
  ASSERT_TRUE(deletions->Commit().ok());
  ASSERT_TRUE(files_->Reclaim().ok());
  ASSERT_TRUE(merged_to(1));
  put({0, 1000, 2000, 3000, 9000}, 400);  // to level 5
  ASSERT_TRUE(merged_to(2));
  put({0, 1000, 2000, 3000}, 200);  // to level 4
  ASSERT_TRUE(merged_to(3));
  hold_merges_ = true;
  put({0, 1000, 2000}, 400);  // to level 5, with all of level 4
  ASSERT_TRUE(Becomes([this] { return merge_held_.load(); }));
  Put(5000, 1, 5400, "into level 4");
  ReleaseMerges();
  ASSERT_TRUE(merged_to(3));
  Put(2000, 1, 2400, "newest");

  auto cursor = files_->NewCursor(Family::kLatest);
  cursor->Seek(Key(2000));
  for (uint64_t i = 2000; i < 2400; ++i, cursor->Next()) {
    ASSERT_TRUE(cursor->Valid()) << cursor->status();
    ASSERT_EQ(cursor->key(), Key(i));
    ASSERT_EQ(cursor->value(), "newest");
  }
}

// A merge drops all entries if there is a snapshot with the sequence number 0. Batches hold a
// snapshot. In a store whose only batch was made without one, no number has been used yet.
TEST_F(RocksDbFaultsTest, AMergeWhileTheSecondBatchIsIngestedLosesNothing) {
  constexpr uint64_t kKeys = 100;
  {
    const PlainDatabase db(folder_);
    const std::string path = folder_ + "/table";
    rocksdb::ColumnFamilyHandle* versions = db.handle(Family::kVersions);
    rocksdb::SstFileWriter table(rocksdb::EnvOptions(), db->GetOptions(versions), versions);
    ASSERT_TRUE(table.Open(path).ok());
    std::string key;
    for (uint64_t i = 0; i < kKeys; ++i) {
      EncodeVersionKey(Key(i), {5, 0}, &key);
      ASSERT_TRUE(table.Put(key, "first").ok());
    }
    ASSERT_TRUE(table.Finish().ok());
    ASSERT_TRUE(db->IngestExternalFile(versions, {path}, {}).ok());
    EXPECT_EQ(db->GetLatestSequenceNumber(), 0u);
  }
  OpenFaulty([this](const FileStep& step) {
    if (step.kind == Kind::kLink && IsTable(step.path) && armed_.exchange(false)) {
      const Status s = files_->RemoveHidden(true);
      EXPECT_TRUE(s.ok()) << s;
    }
    return Fault::kNone;
  });
  armed_ = true;
  PutVersions(kKeys, 6, "second");
  EXPECT_FALSE(armed_);
  EXPECT_EQ(Count(Family::kVersions), 2 * kKeys);
}

// A cursor that looked for deleted ranges skipped a table whose first block it could not read. It
// also skipped all later tables in the level, and reported no error.
TEST_F(RocksDbFaultsTest, ACursorReportsATableThatItCannotRead) {
  Open({});
  // The key ranges do not overlap, so both tables go to the lowest level.
  Put(0, 1, 100, "value", Family::kRevisions);
  Put(100, 1, 200, "value", Family::kRevisions);
  EXPECT_EQ(Count(Family::kRevisions), 200u);
  const auto tables = files_->Parts();
  ASSERT_EQ(tables->size(), 2u);
  const std::string second = std::ranges::max_element(*tables, {}, &SortedFiles::Part::name)->name;
  files_.reset();
  std::fstream(second, std::ios::in | std::ios::out | std::ios::binary).seekp(100) << "damage";
  Open({});
  Status status;
  EXPECT_EQ(Count(Family::kRevisions, &status), 100u);
  EXPECT_EQ(status.code(), StatusCode::kDataLoss) << status;
}

// A checkpoint waits until nobody looks for files to delete. It was not woken when a cursor did
// this on its own thread.
TEST_F(RocksDbFaultsTest, ACursorLeavesItToOthersToDeleteFiles) {
  const std::thread::id me = std::this_thread::get_id();
  OpenFaulty([this, me](const FileStep& step) {
    if (step.kind == Kind::kDelete && std::this_thread::get_id() == me) seen_ = true;
    return Fault::kNone;
  });
  PutVersions(100, 5, "first");
  PutVersions(100, 6, "second");
  auto cursor = files_->NewCursor(Family::kVersions);
  ASSERT_TRUE(files_->RemoveHidden(true).ok());
  seen_ = false;
  EXPECT_EQ(CountTables(), 3u);
  cursor.reset();  // the last reader of the merged files
  EXPECT_TRUE(Becomes([&] { return CountTables() == 1; }));
  EXPECT_FALSE(seen_);
}

class ManifestFaultsTest : public RocksDbFaultsTest {
 protected:
  // The sixth batch causes a merge.
  static constexpr int kKeys = 20, kBatchesBefore = 4, kBatches = 7;
  static constexpr std::array kWritten = {Family::kLatest, Family::kSystem};

  // The steps that decide what the database holds after a crash.
  bool ChangesManifest(const FileStep& step) const {
    if (step.kind == Kind::kSync && step.path == db_folder()) return true;
    if (step.kind != Kind::kCreate && step.kind != Kind::kWrite && step.kind != Kind::kSync &&
        step.kind != Kind::kRename) {
      return false;
    }
    const std::string name = std::filesystem::path(step.path).filename();
    return name.starts_with("MANIFEST-") || name == "CURRENT" ||
           (name.ends_with(".dbtmp") && !name.starts_with("OPTIONS-"));
  }

  // Writes batches, each with its number as every value, until one fails. Returns the last that was
  // acknowledged.
  int Write(int first, int last) {
    for (int number = first; number <= last; ++number) {
      auto batch = files_->NewBatch();
      for (const Family family : kWritten) {
        for (uint64_t i = 0; i < kKeys; ++i) batch->Put(family, Key(i), std::to_string(number));
      }
      if (!batch->Commit().ok()) return number - 1;
    }
    return last;
  }

  // Opens the files so that the step with the number `fail_at` fails, of those that change the
  // manifest. -1: none.
  Status OpenToFail(int fail_at, Fault fault) {
    files_.reset();
    steps_ = 0;
    auto files = OpenRocksDbFiles(
        folder_,
        {.file_system = std::make_shared<FaultyFileSystem>([=, this](const FileStep& step) {
           if (ChangesManifest(step) && steps_++ == fail_at) return fault;
           return SkipSyncs(step);
         })});
    if (!files.ok()) return files.status();
    files_ = *std::move(files);
    return OkStatus();
  }

  void SetUp() override {
    ASSERT_TRUE(OpenToFail(-1, Fault::kNone).ok());
    ASSERT_EQ(Write(1, kBatchesBefore), kBatchesBefore);
    files_.reset();
    std::filesystem::rename(folder_, before_);
  }
  void TearDown() override {
    RocksDbFaultsTest::TearDown();
    std::filesystem::remove_all(before_);
  }

  // One run in which a step fails, and a second one that must find all acknowledged batches. False
  // when there are fewer steps.
  bool TryStep(int fail_at, Fault fault) {
    files_.reset();
    std::filesystem::remove_all(folder_);
    std::filesystem::copy(before_, folder_, std::filesystem::copy_options::recursive);
    int acknowledged = kBatchesBefore;
    if (OpenToFail(fail_at, fault).ok()) acknowledged = Write(acknowledged + 1, kBatches);
    files_.reset();
    const bool failed = steps_ > fail_at;
    if (const Status s = OpenToFail(-1, fault); !s.ok()) {
      ADD_FAILURE() << s;
      return false;
    }
    const std::string found = Latest(0);
    EXPECT_TRUE(found == std::to_string(acknowledged) ||
                (failed && found == std::to_string(acknowledged + 1)))
        << found << " after " << acknowledged;
    for (const Family family : kWritten) {
      EXPECT_EQ(Count(family), static_cast<uint64_t>(kKeys));
      auto cursor = files_->NewCursor(family);
      for (cursor->Seek(""); cursor->Valid(); cursor->Next()) EXPECT_EQ(cursor->value(), found);
    }
    return failed;
  }

  const std::string before_ = folder_ + ".before";
  std::atomic<int> steps_ = 0;
};

// The disk reports an error for a step that changes the manifest, and may have done it or not.
// RocksDB then removed tables that the manifest may name. The next run must find the last
// acknowledged batch, or the one that failed.
TEST_F(ManifestFaultsTest, TheFilesOpenAfterAnyErrorInTheManifest) {
  for (const Fault fault : {Fault::kFails, Fault::kFailsLate}) {
    int fail_at = 0;
    while (TryStep(fail_at, fault) && !HasFailure()) ++fail_at;
    ASSERT_FALSE(HasFailure()) << "at step " << fail_at;
    EXPECT_GT(fail_at, 15);
  }
}

// While RocksDB waited for another merge, it did not check whether the waiting one was cancelled.
TEST_F(RocksDbFaultsTest, StopReclaimingEndsTheWaitForAnotherMerge) {
  OpenFaulty([this](const FileStep& step) { return HoldMerges(step); });
  hold_merges_ = true;
  int64_t revision = 1;
  while (!merge_held_) PutVersions(10, ++revision, "value");
  std::atomic<pid_t> thread = 0;
  auto removed = std::async(std::launch::async, [&] {
    thread = ::gettid();
    return files_->RemoveHidden(true);
  });
  EXPECT_TRUE(Becomes([&] { return thread != 0 && Sleeps(thread); }));
  files_->StopReclaiming();
  const bool returned = removed.wait_for(kForEver) == std::future_status::ready;
  EXPECT_TRUE(returned);
  if (returned) {
    EXPECT_EQ(files_->RemoveHidden(true).code(), StatusCode::kCancelled);
  }
  ReleaseMerges();
  EXPECT_FALSE(removed.get().ok());
  PutVersions(10, ++revision, "value");
  EXPECT_EQ(Count(Family::kVersions), 10 * static_cast<uint64_t>(revision - 1));
}

// Each write of a merge may wait for the speed limit, and only between writes does the merge see
// that it has been cancelled.
TEST_F(RocksDbFaultsTest, StopReclaimingLiftsTheSpeedLimit) {
  OpenFaulty(
      [this](const FileStep& step) {
        if (step.kind == Kind::kWrite && IsTable(step.path)) seen_ = true;
        return Fault::kNone;
      },
      {.reclaim_bytes_per_second = 1000});
  const std::string value(1000, 'v');
  PutVersions(1500, 5, value);
  PutVersions(1500, 6, value);
  auto removed = std::async(std::launch::async, [&] { return files_->RemoveHidden(true); });
  EXPECT_TRUE(Becomes([&] { return seen_.load(); }));
  files_->StopReclaiming();
  EXPECT_EQ(removed.wait_for(kForEver), std::future_status::ready);
  EXPECT_FALSE(removed.get().ok());
  EXPECT_EQ(Count(Family::kVersions), 3000u);
}

// If RocksDB could not read a table's filter immediately, it opened the table without it. It then
// kept it like that, and each get of an absent key read a block.
TEST_F(RocksDbFaultsTest, GetNowOpensNoTable) {
  constexpr uint64_t kTables = 12, kKeys = 100;
  // RocksDB raises this to 20 and keeps half for itself. It opens a quarter of the rest at the
  // start.
  const RocksDbOptions options{.max_open_files = 1};
  Open(options);
  for (uint64_t i = 0; i < kTables; ++i) Put(i * kKeys, 1, (i + 1) * kKeys, "value");
  Open(options);
  const auto answered = [&](uint64_t table) {
    std::string value;
    const auto found = files_->GetNow(Family::kLatest, Key(table * kKeys), &value);
    EXPECT_TRUE(found.ok()) << found.status();
    return found.ok() && found->has_value();
  };
  // Everything is in memory, because it has just been written.
  std::vector<uint64_t> closed;
  for (uint64_t table = 0; table < kTables; ++table) {
    if (!answered(table)) closed.push_back(table);
  }
  ASSERT_FALSE(closed.empty());
  EXPECT_FALSE(answered(closed[0]));
  EXPECT_EQ(Latest(closed[0] * kKeys), "value");
  EXPECT_TRUE(answered(closed[0]));
}

// RocksDB took the bounds of a new table from a read, and ignored its error.
TEST_F(RocksDbFaultsTest, ATableThatCannotBeReadBackIsNotIngested) {
  const auto decide = [this](const FileStep& step) {
    return armed_ && step.kind == Kind::kRead && step.offset == 0 ? Fault::kFails : Fault::kNone;
  };
  OpenFaulty(decide);
  constexpr uint64_t kKeys = 20'000;
  Put(0, 1, kKeys, "first");
  armed_ = true;
  auto batch = files_->NewBatch();
  for (uint64_t i = 0; i < kKeys; ++i) batch->Put(Family::kLatest, Key(i), "second");
  EXPECT_FALSE(batch->Commit().ok());
  armed_ = false;
  Open({});
  EXPECT_EQ(Count(Family::kLatest), kKeys);
  EXPECT_EQ(Latest(0), "first");
  EXPECT_EQ(Latest(kKeys - 1), "first");
}

}  // namespace
}  // namespace cairn::mvcc::rocksdb_faults_test
