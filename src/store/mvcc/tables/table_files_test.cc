// Tests of merges, conversions and damage. sorted_files_test.cc has those for all SortedFiles.
#include "src/store/mvcc/tables/table_files.h"

#include <set>
#include <utility>

#include "src/convert/conversion.h"
#include "src/store/mvcc/tables/table_cache.h"
#include "src/store/mvcc/tables/tables_harness.h"

namespace cairn::mvcc::tables::table_files_test {
namespace {

const std::string kTombstone(1, '\0');

class TableFilesTest : public ::testing::Test {
 protected:
  void Open(uint64_t file_bytes) {
    files_ = tables::Open(machine_.system(), kTestSet, SmallOptions(file_bytes)).value();
  }
  std::string Key(int key, int64_t revision) const {
    return KeyAt(prefix_ + std::to_string(10'000 + key), revision);
  }
  // Gives the keys [from, to) a version.
  void Put(int from, int to, int64_t revision, const std::string& value) {
    const auto batch = files_->NewBatch();
    for (int key = from; key < to; ++key) {
      batch->Put(Family::kVersions, Key(key, revision), value);
    }
    ASSERT_TRUE(batch->Commit().ok());
  }
  std::set<std::string> Paths(std::string_view suffix) {
    std::set<std::string> paths;
    for (const std::string& path : machine_.disk().Paths()) {
      if (path.ends_with(suffix)) paths.insert(path);
    }
    return paths;
  }
  size_t Versions() { return ReadContents(*files_).value()[0].size(); }

  Machine machine_;
  std::string prefix_;
  std::unique_ptr<SortedFiles> files_;
};

TEST_F(TableFilesTest, LargeValuesAreWrittenOnce) {
  Open(64 << 10);
  std::set<std::string> written;
  for (int64_t revision = 1; revision <= 40; ++revision) {
    Put(0, 20, revision, std::string(1000, 'v'));
    written.merge(Paths(".values"));
    ASSERT_TRUE(FinishMerges(*files_).ok());
  }
  EXPECT_EQ(Paths(".values"), written);
  EXPECT_EQ(written.size(), 40u);
  EXPECT_LT(Paths(".table").size(), 12u);
}

TEST_F(TableFilesTest, IndexesAndFiltersStayWithinTheirMemory) {
  constexpr size_t kLimit = 4000;
  Options options = SmallOptions(64 << 10);
  options.table_cache = NewTableCache(0, 8, kLimit);
  const IndexCache& cache = options.table_cache->indexes;
  files_ = tables::Open(machine_.system(), kTestSet, options).value();
  auto batch = files_->NewBatch();
  for (int key = 0; key < 20'000; key += 2) batch->Put(Family::kLatest, Key(key, 1), "v");
  ASSERT_TRUE(std::exchange(batch, nullptr)->Commit().ok());
  // The gets take the cursor's index out of the cache.
  auto cursor = files_->NewCursor(Family::kLatest);
  cursor->Seek("");
  std::string value;
  for (int i = 0; i < 3000; ++i, cursor->Next()) {
    const int key = i * 7919 % 20'000;
    ASSERT_EQ(files_->Get(Family::kLatest, Key(key, 1), &value).value(), key % 2 == 0);
    ASSERT_EQ(cursor->key(), Key(2 * i, 1));
    ASSERT_LE(cache.bytes(), kLimit);
  }
  EXPECT_GT(cache.bytes(), 0u);
  cursor.reset();
  files_.reset();
  EXPECT_EQ(cache.bytes(), 0u);
}

TEST_F(TableFilesTest, TheManifestOmitsLongKeysOnceThatIsAllowed) {
  Open(64 << 10);
  Put(0, 20, 1, "short keys");
  prefix_.assign(10'000, 'k');
  Put(0, 20, 2, "v");
  EXPECT_GT(machine_.BytesOf("TABLES"), 20'000u) << "release 0.3 must be able to read it";
  files_->AllowShortManifest();
  for (int64_t revision = 3; revision < 9; ++revision) {
    Put(0, 20, revision, "v");
    EXPECT_LT(machine_.BytesOf("TABLES"), 100 * Paths(".table").size());
    const Contents before = ReadContents(*files_).value();
    files_.reset();
    machine_.Restart(env::sim::CrashKind::kPower);
    Open(64 << 10);
    std::string value;
    for (const auto& entry : before[0])
      ASSERT_TRUE(files_->Get(Family::kVersions, entry.first, &value).value());
    ASSERT_TRUE(FinishMerges(*files_).ok());
    EXPECT_TRUE(ReadContents(*files_).value() == before);
    EXPECT_TRUE(files_->Verify().ok());
  }
}

TEST_F(TableFilesTest, OnlyAThoroughRemovalRewritesAFileForAFewDeadValues) {
  Open(64 << 10);
  Put(0, 50, 1, std::string(1000, 'v'));
  Put(0, 5, 2, "small");
  files_->DropHiddenBelow(2);
  ASSERT_TRUE(RemoveAllHidden(*files_, /*thorough=*/false).ok());
  EXPECT_GT(machine_.BytesOf(".values"), 50'000u);
  EXPECT_TRUE(files_->MergeSome()->keeps_dead_values);
  ASSERT_TRUE(RemoveAllHidden(*files_).ok());
  EXPECT_LT(machine_.BytesOf(".values"), 46'000u);

  Put(0, 30, 3, "small");
  files_->DropHiddenBelow(3);
  ASSERT_TRUE(RemoveAllHidden(*files_, /*thorough=*/false).ok());
  EXPECT_LT(machine_.BytesOf(".values"), 21'000u);
  EXPECT_EQ(Versions(), 50u);
}

TEST_F(TableFilesTest, RisingKeysAreNotCopiedAgain) {
  Open(16 << 10);
  std::set<std::string> written;
  for (int batch = 0; batch < 30; ++batch) {
    Put(100 * batch, 100 * batch + 100, batch + 1, std::string(20, 'v'));
    written.merge(Paths(".table"));
    ASSERT_TRUE(FinishMerges(*files_).ok());
  }
  EXPECT_EQ(Paths(".table"), written);
  EXPECT_EQ(Versions(), 3000u);
}

TEST_F(TableFilesTest, WithoutStepsTheBatchesMerge) {
  Open(1 << 20);
  for (int64_t revision = 1; revision <= 100; ++revision) Put(0, 10, revision, "v");
  EXPECT_LE(Paths(".table").size(), SmallOptions().most_runs + 1);
  EXPECT_EQ(Versions(), 1000u);
}

TEST_F(TableFilesTest, ACursorKeepsTheFilesThatAMergeReplaces) {
  Open(1024);
  Put(0, 300, 1, std::string(100, 'v'));
  auto cursor = files_->NewCursor(Family::kVersions);
  Put(0, 300, 2, kTombstone);
  files_->DropHiddenBelow(3);
  ASSERT_TRUE(RemoveAllHidden(*files_).ok());
  EXPECT_EQ(files_->MergeSome()->next, SortedFiles::MergeStep::Next::kLater);
  int seen = 0;
  for (cursor->Seek(""); cursor->Valid(); cursor->Next()) ++seen;
  EXPECT_EQ(seen, 300) << cursor->status();
  cursor.reset();
  EXPECT_EQ(files_->MergeSome()->next, SortedFiles::MergeStep::Next::kNothing);
  EXPECT_EQ(machine_.disk().Paths().size(), 2u) << "the manifest and its copy";
}

// A set that is copied in the order of its keys gets a key's older versions later.
TEST_F(TableFilesTest, ATombstoneStaysWhileANewerRunHasWhatItHides) {
  Open(1 << 20);
  for (int64_t revision = 2; revision <= 5; ++revision) Put(0, 3000, revision, kTombstone);
  Put(7, 8, 1, "hidden");
  files_->DropHiddenBelow(6);
  for (int i = 0; i < 100; ++i) {
    ASSERT_TRUE(files_->MergeSome().ok());
    const auto cursor = files_->NewCursor(Family::kVersions);
    cursor->Seek(KeyAt("10007", 6));
    ASSERT_TRUE(!cursor->Valid() || cursor->value() == kTombstone);
  }
}

TEST_F(TableFilesTest, AMergeDoesNotFillTheDisk) {
  Open(1 << 20);
  for (int64_t revision = 1; revision <= 4; ++revision) Put(0, 300, revision, "v");
  const uint64_t used = machine_.disk().used_bytes();
  machine_.disk().faults().capacity_bytes = used + used / 2;
  EXPECT_EQ(FinishMerges(*files_).code(), StatusCode::kResourceExhausted);
  EXPECT_EQ(machine_.disk().used_bytes(), used);
  Put(0, 10, 5, "v");
  machine_.disk().faults().capacity_bytes = 4 * used;
  EXPECT_TRUE(FinishMerges(*files_).ok());
  EXPECT_LE(Paths(".table").size(), 2u);
}

// Seven in ten keys are deleted. What stays is more than the free space.
TEST_F(TableFilesTest, FilesThatFillTheDiskShrink) {
  for (const size_t value_bytes : {40, 300}) {
    for (const bool thorough : {false, true}) {
      files_.reset();
      machine_.disk().Lose(kTestSet);
      machine_.disk().faults() = {};
      Open(4096);
      Put(0, 2000, 1, std::string(value_bytes, 'v'));
      const uint64_t before = files_->SizeBytes();
      const auto batch = files_->NewBatch();
      for (int key = 0; key < 2000; ++key) {
        if (key % 10 >= 3) batch->Put(Family::kVersions, Key(key, 2), kTombstone);
      }
      ASSERT_TRUE(batch->Commit().ok());
      machine_.disk().faults().capacity_bytes = machine_.disk().used_bytes() + before / 10;
      files_->DropHiddenBelow(3);
      ASSERT_EQ(RemoveAllHidden(*files_, thorough), OkStatus());
      EXPECT_EQ(Versions(), 600u);
      EXPECT_LT(files_->SizeBytes(), before * 4 / 10);
    }
  }
}

TEST_F(TableFilesTest, ATombstoneStaysWhileThereIsNoRoomToDropWhatItHides) {
  Open(1 << 20);
  Put(0, 1000, 1, "v");
  Put(7, 8, 2, kTombstone);
  files_->DropHiddenBelow(3);
  machine_.disk().faults().capacity_bytes = machine_.disk().used_bytes() + 1000;
  EXPECT_EQ(RemoveAllHidden(*files_).code(), StatusCode::kResourceExhausted);
  EXPECT_EQ(Versions(), 1001u);
  machine_.disk().faults() = {};
  ASSERT_TRUE(FinishMerges(*files_).ok());
  EXPECT_EQ(Versions(), 999u);
}

// What a reader finds at the bound and later: each key's newest version there, unless it is a
// tombstone, and all later ones.
Contents Visible(Contents contents, int64_t bound) {
  std::string last;
  std::erase_if(contents[0], [&](const auto& entry) {
    if (MainOfVersionKey(entry.first) > bound) return false;
    const std::string key(VersionKeyPrefix(entry.first));
    return std::exchange(last, key) == key || entry.second == kTombstone;
  });
  return contents;
}

// The power fails at some step, and the next start goes on.
TEST(SweepTest, NothingVisibleChangesHoweverLittleRoomThereIs) {
  constexpr int64_t kBound = 6;
  int finished = 0;
  for (uint64_t seed = 1; seed <= 60; ++seed) {
    SCOPED_TRACE(seed);
    Machine machine(seed);
    Random random(seed);
    auto files = Open(machine.system(), kTestSet, SmallOptions(1024)).value();
    for (const int64_t revision : {1, 2, 3, 4, 5, 7}) {
      const auto batch = files->NewBatch();
      for (int name = 100; name < 200; ++name) {
        if (random.Chance(0.5)) continue;
        const std::string key = std::to_string(name), value(1 + random.Below(90), 'v');
        const bool deletes = random.Chance(0.3);
        batch->Put(Family::kVersions, KeyAt(key, revision), deletes ? kTombstone : value);
        deletes ? batch->Delete(Family::kLatest, key) : batch->Put(Family::kLatest, key, value);
      }
      ASSERT_TRUE(batch->Commit().ok());
      if (revision == 4 && seed % 2 == 0) {
        ASSERT_TRUE(FinishMerges(*files).ok());
      }
    }
    const Contents wanted = Visible(ReadContents(*files).value(), kBound);
    machine.disk().faults().capacity_bytes = machine.disk().used_bytes() + 80 * seed;
    machine.process().CrashAtFileOperation(random.Between(1, 200), env::sim::CrashKind::kPower);
    Status removed;
    for (int life = 0; life < 2; ++life) {
      files->DropHiddenBelow(kBound);
      removed = RemoveAllHidden(*files);
      files.reset();
      machine.Restart(env::sim::CrashKind::kPower);
      files = Open(machine.system(), kTestSet, SmallOptions(1024)).value();
      ASSERT_TRUE(Visible(ReadContents(*files).value(), kBound) == wanted);
    }
    if (removed.code() == StatusCode::kResourceExhausted) continue;
    ASSERT_EQ(removed, OkStatus());
    EXPECT_TRUE(ReadContents(*files).value() == wanted) << "nothing hidden is left";
    ++finished;
  }
  EXPECT_GT(finished, 10);
  EXPECT_LT(finished, 60);
}

TEST_F(TableFilesTest, OneFileOfTheManifestIsEnough) {
  const std::string first = DataFolder(kTestSet) + "/TABLES", second = first + ".copy";
  Open(1024);
  Put(0, 100, 1, "v");
  for (const std::string& path : {first, second, first}) {
    ASSERT_TRUE(machine_.disk().FlipBit(path, 20, 0));
    Open(1024);
    ASSERT_TRUE(machine_.disk().Lose(path));
    EXPECT_TRUE(IsIn(machine_.system(), kTestSet));
    Open(1024);
    ASSERT_TRUE(machine_.disk().BreakBlock(path, 0));
    EXPECT_TRUE(files_->Verify().ok());
    EXPECT_EQ(env::ReadWholeFile(machine_.system(), path).status(), OkStatus());
    EXPECT_EQ(machine_.disk().Peek(first), machine_.disk().Peek(second));
    EXPECT_EQ(Versions(), 100u);
  }
}

// A crash came between the two renames. The log is cut by what the next start finds.
TEST_F(TableFilesTest, ACopyOfTheManifestThatIsBehindNeverCounts) {
  const std::string first = DataFolder(kTestSet) + "/TABLES", second = first + ".copy";
  Open(1024);
  for (const bool has_room : {true, false}) {
    const std::string old(machine_.disk().Peek(second));
    Put(0, 100, has_room ? 1 : 2, "v");
    ASSERT_TRUE(env::ReplaceFile(machine_.system(), second, old).ok());
    if (!has_room) machine_.disk().faults().capacity_bytes = 0;
    Open(1024);
    EXPECT_EQ(machine_.disk().Peek(second), has_room ? machine_.disk().Peek(first) : "");
    EXPECT_EQ(files_->Verify(), OkStatus());
  }
}

TEST_F(TableFilesTest, AFailedReadIsRepeated) {
  Open(1024);
  Put(0, 1000, 1, std::string(100, 'v'));
  machine_.disk().faults().read_error = 0.005;
  EXPECT_EQ(ReadContents(*files_).status(), OkStatus());
  EXPECT_EQ(files_->Verify(), OkStatus());
}

TEST_F(TableFilesTest, AConversionNeedsRoomAndWholeFiles) {
  const auto open_old = [&] { return tables::Open(machine_.system(), "/data/old").value(); };
  const auto convert = [&] {
    return cairn::convert::Convert(open_old(), machine_.system(), kTestSet, SmallOptions());
  };
  files_ = open_old();
  Put(0, 300, 1, "v");
  files_.reset();
  const std::set<std::string> old = Paths(".table");
  machine_.disk().faults().capacity_bytes = 2 * machine_.disk().used_bytes();
  EXPECT_EQ(convert().status().code(), StatusCode::kResourceExhausted);
  machine_.disk().faults().capacity_bytes = UINT64_MAX;
  ASSERT_TRUE(machine_.disk().FlipBit(*old.begin(), 1000, 0));
  EXPECT_EQ(convert().status().code(), StatusCode::kDataLoss);
  EXPECT_EQ(Paths(".table"), old);
  EXPECT_FALSE(IsIn(machine_.system(), kTestSet));
  ASSERT_TRUE(machine_.disk().FlipBit(*old.begin(), 1000, 0));
  files_ = convert().value();
  EXPECT_EQ(Versions(), 300u);
}

TEST_F(TableFilesTest, AMergeWithoutRoomDoesNotHoldUpSmallerOnes) {
  Open(64 << 10);
  Put(0, 1000, 1, std::string(60, 'v'));
  const auto batch = files_->NewBatch();
  for (int key = 0; key < 600; ++key) batch->Delete(Family::kVersions, Key(key, 1));
  ASSERT_TRUE(batch->Commit().ok());
  machine_.disk().faults().capacity_bytes = machine_.disk().used_bytes() * 2;
  for (int64_t revision = 2; revision < 30; ++revision) {
    Put(0, 1, revision, "v");
    EXPECT_EQ(FinishMerges(*files_).code(), StatusCode::kResourceExhausted);
  }
  EXPECT_LE(Paths(".table").size(), 8u);
}

TEST_F(TableFilesTest, AScrubLeavesTheDescriptorsToReaders) {
  Open(1024);
  Put(0, 300, 1, std::string(100, 'v'));
  const Options options = SmallOptions();
  const int free = options.table_cache->free_descriptors;
  files_ = OpenToRead(machine_.system(), kTestSet, options).value();
  EXPECT_TRUE(files_->Verify().ok());
  EXPECT_EQ(options.table_cache->free_descriptors, free);
}

TEST_F(TableFilesTest, ABatchDoesNotWaitForALargeMerge) {
  Open(1024);
  prefix_.assign(100, 'k');  // so the files are much smaller than their entries
  for (int64_t revision = 1; revision <= 8; ++revision) Put(0, 1000, revision, "v");
  ASSERT_TRUE(files_->RemoveHidden(/*thorough=*/false).ok());
  for (int step = 0; step < 1500; ++step) ASSERT_TRUE(files_->MergeSome().ok());
  for (int64_t revision = 9; revision <= 20; ++revision) Put(0, 1, revision, "v");
  EXPECT_TRUE(files_->MergeSome()->removing);
}

// Whatever happens to a file, a read is right or fails with DataLoss, and the scrub finds it.
TEST(DamageTest, NoReadIsWrong) {
  Machine machine;
  Random random(1);
  Contents contents;
  {
    const auto files = Open(machine.system(), kTestSet, SmallOptions(1024)).value();
    for (int i = 0; i < 5; ++i) ASSERT_TRUE(CommitRandomBatch(*files, random, &contents).ok());
  }
  const auto check = [&] {
    const auto files = OpenToRead(machine.system(), kTestSet);
    if (!files.ok()) return files.status();
    const Result<Contents> read = ReadContents(**files);
    EXPECT_TRUE(read.ok() ? *read == contents : read.status().code() == StatusCode::kDataLoss);
    for (const auto& [key, wanted] : contents[2]) {
      std::string value;
      const Result<bool> found = (*files)->Get(Family::kLatest, key, &value);
      EXPECT_TRUE(!found.ok() || (*found && value == wanted));
    }
    return (*files)->Verify();
  };
  for (const std::string& path : machine.disk().Paths()) {
    SCOPED_TRACE(path);
    if (path.ends_with(".copy")) continue;
    if (path.ends_with("TABLES")) machine.disk().Lose(path + ".copy");
    for (uint64_t at = 0; at < machine.disk().FileBytes(path); at += 1 + random.Below(60)) {
      machine.disk().FlipBit(path, at, static_cast<int>(at % 8));
      ASSERT_EQ(check().code(), StatusCode::kDataLoss) << at;
      machine.disk().FlipBit(path, at, static_cast<int>(at % 8));
    }
    ASSERT_TRUE(machine.system().Rename(path, "/away").ok());
    EXPECT_EQ(Open(machine.system(), kTestSet).status().code(), StatusCode::kDataLoss);
    ASSERT_TRUE(machine.system().Rename("/away", path).ok());
  }
  EXPECT_TRUE(check().ok());
}

}  // namespace
}  // namespace cairn::mvcc::tables::table_files_test
