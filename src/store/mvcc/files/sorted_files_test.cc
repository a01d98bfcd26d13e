// What SortedFiles must do, tested with tables.
#include "src/store/mvcc/files/sorted_files.h"

#include <gtest/gtest.h>

#include <array>
#include <map>
#include <optional>
#include <string>

#include "src/base/random.h"
#include "src/env/sim/process.h"
#include "src/env/sim/world.h"
#include "src/store/mvcc/codec.h"
#include "src/store/mvcc/files/merges_harness.h"
#include "src/store/mvcc/tables/table_files.h"

namespace cairn::mvcc::sorted_files_test {
namespace {

class SortedFilesTest : public ::testing::Test {
 protected:
  void SetUp() override { Open(); }
  Result<std::unique_ptr<SortedFiles>> OpenAt(const std::string& folder) {
    return tables::Open(process_.env().files, folder, tables::SmallOptions(512));
  }
  void Open() {
    files_.reset();
    auto opened = OpenAt(folder_);
    ASSERT_TRUE(opened.ok()) << opened.status();
    files_ = std::move(*opened);
  }
  std::optional<std::string> Get(Family family, std::string_view key) {
    std::string value;
    const Result<bool> found = files_->Get(family, key, &value);
    EXPECT_TRUE(found.ok()) << found.status();
    if (!*found) return {};
    return value;
  }
  using Map = std::map<std::string, std::string>;
  Map All(Family family, std::string_view from = {}) {
    Map all;
    auto cursor = files_->NewCursor(family);
    for (cursor->Seek(from); cursor->Valid(); cursor->Next()) {
      EXPECT_TRUE(all.empty() || all.rbegin()->first < cursor->key());
      all.emplace(cursor->key(), cursor->value());
    }
    EXPECT_TRUE(cursor->status().ok());
    return all;
  }

  const std::string folder_ = "/data/store";
  env::sim::World world_{1};
  env::sim::Process& process_ = world_.AddHost("m").Start([](env::sim::Process&) {});
  std::unique_ptr<SortedFiles> files_;
};

TEST_F(SortedFilesTest, EmptyAtFirst) {
  for (int f = 0; f < kFamilies; ++f) {
    EXPECT_TRUE(All(static_cast<Family>(f)).empty());
    EXPECT_FALSE(Get(static_cast<Family>(f), "k").has_value());
  }
  EXPECT_TRUE(files_->NewBatch()->Commit().ok());
}

TEST_F(SortedFilesTest, ABatchIsOneStepOverAllFamilies) {
  auto batch = files_->NewBatch();
  batch->Put(Family::kLatest, "a", "1");
  batch->Put(Family::kSystem, "s", "2");
  batch->Put(Family::kLatest, std::string_view("a\0", 2), "3");
  batch->Put(Family::kRevisions, "r", "");
  EXPECT_FALSE(Get(Family::kLatest, "a").has_value());
  auto before = files_->NewCursor(Family::kLatest);
  before->Seek("");
  ASSERT_TRUE(batch->Commit().ok());
  EXPECT_FALSE(before->Valid());
  before->Seek("");
  EXPECT_FALSE(before->Valid()) << "a cursor does not see later changes";
  EXPECT_EQ(Get(Family::kLatest, "a"), "1");
  EXPECT_EQ(Get(Family::kLatest, std::string_view("a\0", 2)), "3");
  EXPECT_EQ(Get(Family::kSystem, "s"), "2");
  EXPECT_EQ(Get(Family::kRevisions, "r"), "");
  EXPECT_FALSE(Get(Family::kLatest, "s").has_value());
  EXPECT_GT(files_->SizeBytes(), 0u);
}

TEST_F(SortedFilesTest, ADroppedBatchLeavesNothing) {
  {
    auto batch = files_->NewBatch();
    batch->Put(Family::kLatest, "a", "1");
  }
  EXPECT_TRUE(All(Family::kLatest).empty());
  Open();
  EXPECT_TRUE(All(Family::kLatest).empty());
}

TEST_F(SortedFilesTest, MatchesAMapOverManyBatchesAndOpens) {
  Random random(5);
  std::array<Map, kFamilies> want;
  for (int round = 0; round < 60; ++round) {
    auto batch = files_->NewBatch();
    for (size_t f = 0; f < kFamilies; ++f) {
      Map puts;
      for (uint64_t n = random.Below(20); n > 0; --n) {
        puts[std::to_string(random.Below(100))] = std::string(random.Below(30), 'v');
      }
      for (const auto& [key, value] : puts) {
        if (random.Chance(0.3)) {
          batch->Delete(static_cast<Family>(f), key);
          want[f].erase(key);
        } else {
          batch->Put(static_cast<Family>(f), key, value);
          want[f][key] = value;
        }
      }
    }
    ASSERT_TRUE(std::exchange(batch, nullptr)->Commit().ok());
    if (random.Chance(0.1)) Open();
    for (uint64_t n = random.Below(8); n > 0; --n) ASSERT_TRUE(files_->MergeSome().ok());
    for (size_t f = 0; f < kFamilies; ++f) {
      const auto family = static_cast<Family>(f);
      ASSERT_EQ(All(family), want[f]);
      const std::string from = std::to_string(random.Below(100));
      ASSERT_EQ(All(family, from), Map(want[f].lower_bound(from), want[f].end()));
      const auto it = want[f].find(from);
      ASSERT_EQ(Get(family, from), it == want[f].end() ? std::nullopt : std::optional(it->second));
    }
  }
}

TEST_F(SortedFilesTest, ACheckpointIsASecondSetThatGoesItsOwnWay) {
  const auto put = [](SortedFiles& files, std::string_view key, std::string_view value) {
    auto batch = files.NewBatch();
    batch->Put(Family::kLatest, key, value);
    batch->Put(Family::kSystem, "point", value);
    ASSERT_TRUE(batch->Commit().ok());
  };
  for (int i = 0; i < 12; ++i) put(*files_, "k" + std::to_string(i), std::to_string(i));
  const Map before = All(Family::kLatest);
  const std::string folder = folder_ + "2";
  ASSERT_TRUE(files_->Checkpoint(folder).ok());
  put(*files_, "later", "x");

  auto opened = OpenAt(folder);
  ASSERT_TRUE(opened.ok()) << opened.status();
  EXPECT_TRUE((*opened)->Verify().ok());
  files_.swap(*opened);
  EXPECT_EQ(All(Family::kLatest), before);
  EXPECT_EQ(Get(Family::kSystem, "point"), "11");
  for (int i = 0; i < 12; ++i) put(*files_, "k" + std::to_string(i), "of the copy");
  files_.swap(*opened);
  EXPECT_EQ(Get(Family::kLatest, "k3"), "3");
  EXPECT_EQ(Get(Family::kLatest, "later"), "x");
  EXPECT_TRUE(files_->Verify().ok());
}

TEST_F(SortedFilesTest, ACheckpointOfNothingOpens) {
  const std::string folder = folder_ + "2";
  ASSERT_TRUE(files_->Checkpoint(folder).ok());
  auto opened = OpenAt(folder);
  ASSERT_TRUE(opened.ok()) << opened.status();
  EXPECT_TRUE((*opened)->Verify().ok());
}

TEST_F(SortedFilesTest, OneKeysVersions) {
  // The versions are in several batches, so that the filters of several files are used.
  std::string encoded;
  for (int64_t revision = 2; revision < 40; revision += 2) {
    auto batch = files_->NewBatch();
    for (const std::string key : {"a", "ab", "b"}) {
      EncodeVersionKey(key, {revision, 0}, &encoded);
      batch->Put(Family::kVersions, encoded, key + std::to_string(revision));
    }
    ASSERT_TRUE(batch->Commit().ok());
  }
  for (const std::string key : {"a", "ab", "b"}) {
    for (int64_t revision = 1; revision < 45; ++revision) {
      auto cursor = files_->NewCursor(Family::kVersions, SortedFiles::Reach::kOneKey);
      EncodeVersionKey(key, {revision, UINT32_MAX}, &encoded);
      cursor->Seek(encoded);
      const int64_t newest = std::min<int64_t>(revision / 2 * 2, 38);
      std::string start;
      EncodeKeyStart(key, &start);
      const bool found = cursor->Valid() && cursor->key().starts_with(start);
      ASSERT_EQ(found, newest >= 2);
      if (found) {
        ASSERT_EQ(cursor->value(), key + std::to_string(newest));
      }
    }
  }
  // One cursor reads one key after another, and moves from each key's versions to what follows.
  auto many = files_->NewCursor(Family::kVersions, SortedFiles::Reach::kOneKey);
  for (const std::string key : {"a", "aa", "ab", "b", "c", "a"}) {
    EncodeVersionKey(key, {21, UINT32_MAX}, &encoded);
    std::string start, seen;
    EncodeKeyStart(key, &start);
    for (many->Seek(encoded); many->Valid() && many->key().starts_with(start); many->Next()) {
      seen += many->value();
      seen += ' ';
    }
    ASSERT_TRUE(many->status().ok());
    std::string want;
    for (int64_t revision = 20; key != "aa" && key != "c" && revision >= 2; revision -= 2) {
      want += key + std::to_string(revision) + " ";
    }
    ASSERT_EQ(seen, want);
  }
  auto cursor = files_->NewCursor(Family::kVersions, SortedFiles::Reach::kOneKey);
  EncodeVersionKey("aa", {100, 0}, &encoded);
  cursor->Seek(encoded);
  std::string start;
  EncodeKeyStart("aa", &start);
  EXPECT_FALSE(cursor->Valid() && cursor->key().starts_with(start));
  EXPECT_TRUE(cursor->status().ok());
}

// The revisions of the key in the files, such as "7 5 4-". Those with "-" delete the key.
std::string StoredRevisions(SortedFiles& files, const std::string& key) {
  std::string all, start, unescaped;
  EncodeKeyStart(key, &start);
  auto cursor = files.NewCursor(Family::kVersions);
  for (cursor->Seek(start); cursor->Valid() && cursor->key().starts_with(start); cursor->Next()) {
    all += std::to_string(DecodeVersionKey(cursor->key(), &unescaped)->revision.main);
    all += cursor->value() == "live" ? " " : "- ";
  }
  EXPECT_TRUE(cursor->status().ok());
  return all;
}

// The revision of the version that a reader at `at` finds. 0: the key does not exist then.
int64_t RevisionAt(SortedFiles& files, const std::string& key, int64_t at) {
  std::string encoded;
  EncodeVersionKey(key, {at, UINT32_MAX}, &encoded);
  const std::string_view start = VersionKeyPrefix(encoded);
  auto cursor = files.NewCursor(Family::kVersions, SortedFiles::Reach::kOneKey);
  cursor->Seek(encoded);
  if (!cursor->Valid() || !cursor->key().starts_with(start)) return 0;
  return cursor->value() == "live" ? *MainOfVersionKey(cursor->key()) : 0;
}

// Three keys are created and deleted in many batches, while the bound rises. The files are merged
// at times of their own choice, and sometimes as a whole. Readers at or above the bound find what
// was written.
TEST_F(SortedFilesTest, MergesDropWhatIsHiddenAndNothingElse) {
  Random random(7);
  const std::array<std::string, 3> keys = {"a", std::string("a\0", 2), "b"};
  std::array<std::map<int64_t, bool>, 3>
      written;  // by revision: whether the key is live from there
  int64_t revision = 1, bound = 0;
  std::string encoded;
  uint64_t fewest = UINT64_MAX, batches = 0;
  for (; batches < 100 || fewest > 100; ++batches) {
    auto batch = files_->NewBatch();
    const int64_t first = revision + 1;
    revision += 1 + static_cast<int64_t>(random.Below(10));
    std::map<std::string, std::string> versions;
    for (int64_t at = first; at <= revision; ++at) {
      const size_t k = random.Below(3);
      const bool live = written[k].empty() || !written[k].rbegin()->second || random.Chance(0.5);
      written[k][at] = live;
      EncodeVersionKey(keys[k], {at, 0}, &encoded);
      versions[encoded] = live ? "live" : std::string(1, '\0');
    }
    for (const auto& [key, version] : versions) batch->Put(Family::kVersions, key, version);
    std::string chunk;
    EncodeRevision({revision, 0}, &chunk);
    batch->Put(Family::kRevisions, chunk, "");
    ASSERT_TRUE(std::exchange(batch, nullptr)->Commit().ok());
    if (random.Chance(0.05)) Open();
    bound = std::max(bound, revision - static_cast<int64_t>(random.Below(30)));
    files_->DropHiddenBelow(bound);
    for (uint64_t n = random.Below(8); n > 0; --n) ASSERT_TRUE(files_->MergeSome().ok());
    if (batches < 100 && random.Chance(0.05)) {
      ASSERT_TRUE(RemoveAllHidden(*files_, random.Chance(0.5)).ok());
      for (size_t k = 0; k < keys.size(); ++k) {
        std::string want;
        for (auto at = written[k].rbegin(); at != written[k].rend(); ++at) {
          if (at->first < bound && !at->second) break;
          want += std::to_string(at->first) + (at->second ? " " : "- ");
          if (at->first <= bound) break;
        }
        ASSERT_EQ(StoredRevisions(*files_, keys[k]), want) << k << " at " << bound;
      }
    }
    for (int64_t at = bound; at <= revision; ++at) {
      const size_t k = random.Below(3);
      const auto newer = written[k].upper_bound(at);
      const bool live = newer != written[k].begin() && std::prev(newer)->second;
      ASSERT_EQ(RevisionAt(*files_, keys[k], at), live ? std::prev(newer)->first : 0)
          << k << " at " << at;
    }
    ASSERT_TRUE(Get(Family::kRevisions, chunk).has_value());
    const Result<uint64_t> versions_left = files_->CountVersions();
    ASSERT_TRUE(versions_left.ok());
    if (batches >= 100) fewest = std::min(fewest, *versions_left);
  }
  EXPECT_GT(revision, 500);
  ASSERT_TRUE(FinishMerges(*files_).ok());
  EXPECT_LT(All(Family::kRevisions).size(), 20u);
}

// Older programs deleted hidden versions one by one (docs/reference/formats/disk.md#store).
TEST_F(SortedFilesTest, VersionsThatWereDeletedAreGoneOnWith) {
  std::string encoded;
  const auto commit = [&](const std::vector<int64_t>& versions,
                          const std::vector<int64_t>& deleted) {
    const auto batch = files_->NewBatch();
    for (const int64_t at : versions) {
      EncodeVersionKey("k", {at, 0}, &encoded);
      batch->Put(Family::kVersions, encoded, at == 3 ? std::string(1, '\0') : "live");
    }
    for (const int64_t at : deleted) {
      EncodeVersionKey("k", {at, 0}, &encoded);
      batch->Delete(Family::kVersions, encoded);
    }
    ASSERT_TRUE(batch->Commit().ok());
  };
  commit({5, 3, 2}, {});
  commit({}, {3, 2});
  commit({8, 7}, {});
  files_->DropHiddenBelow(8);
  ASSERT_TRUE(RemoveAllHidden(*files_).ok());
  EncodeVersionKey("k", {8, 0}, &encoded);
  EXPECT_EQ(All(Family::kVersions), (Map{{encoded, "live"}}));
  EXPECT_EQ(files_->CountVersions().value(), 1u);
}

}  // namespace
}  // namespace cairn::mvcc::sorted_files_test
