// Stores whose files come from releases that could write an outdated family `latest`.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <algorithm>
#include <map>
#include <string>
#include <utility>
#include <vector>

#include "src/base/random.h"
#include "src/store/mvcc/codec.h"
#include "src/store/mvcc/files/latest_family.h"
#include "src/store/mvcc/store_harness.h"

namespace cairn::mvcc::latest_rebuild_test {
namespace {

using ::testing::ElementsAre;

class LatestRebuildTest : public ::testing::Test {
 protected:
  using Entries = std::vector<std::pair<std::string, std::string>>;

  explicit LatestRebuildTest(StoreOptions options = {}) : harness_(1, options) {}

  // Opens the store's files a second time, as they are after the next start.
  std::unique_ptr<SortedFiles> Files() {
    auto files = tables::Open(harness_.host().process()->env().files, "/data/store");
    EXPECT_TRUE(files.ok()) << files.status();
    return *std::move(files);
  }
  // Leaves the files as an earlier release does: without the mark, and with these entries of
  // `latest`. Keys without a value lose their entry.
  void Spoil(const std::map<std::string, std::string>& latest) {
    const auto files = Files();
    const auto batch = files->NewBatch();
    batch->Delete(Family::kSystem, kLatestMarkKey);
    for (const auto& [key, entry] : latest) {
      entry.empty() ? batch->Delete(Family::kLatest, key) : batch->Put(Family::kLatest, key, entry);
    }
    ASSERT_TRUE(batch->Commit().ok());
  }
  std::string LatestOf(std::string_view key) {
    std::string entry;
    const Result<bool> found = Files()->Get(Family::kLatest, key, &entry);
    EXPECT_TRUE(found.ok() && *found);
    return entry;
  }
  bool Marked() {
    const auto state = ReadLatestState(*Files());
    return state.ok() && *state != LatestState::kUnknown;
  }
  void Restart(env::sim::CrashKind kind = env::sim::CrashKind::kProcess) {
    flushes_ = harness_.flushes();
    harness_.Restart(kind);
  }
  // Only a flush writes the mark, and nothing else here causes one.
  bool RunUntilRebuilt() {
    return harness_.world().RunUntil(harness_.world().now() + env::seconds(10), [this] {
      return !harness_.alive() || harness_.flushes() > flushes_;
    });
  }
  void AwaitRebuild() {
    ASSERT_TRUE(RunUntilRebuilt());
    ASSERT_TRUE(harness_.alive() && Marked());
  }
  int64_t Count() {
    return harness_.Range({.keys = {"a", std::string_view("\0", 1)}, .count_only = true}).count;
  }

  // Puts k0 to k9, puts k1 again and deletes k2. Returns the old entries of k1 and k2.
  std::pair<std::string, std::string> Fill() {
    for (int i = 0; i < 10; ++i) harness_.Put("k" + std::to_string(i), "old");
    harness_.FlushAll();
    const std::pair old(LatestOf("k1"), LatestOf("k2"));
    harness_.Put("k1", "new");
    harness_.Delete("k2");
    harness_.FlushAll();
    return old;
  }

  StoreHarness harness_;
  int flushes_ = 0;  // when this run began
};

TEST_F(LatestRebuildTest, NewFilesAreRight) {
  harness_.Put("k", "v");
  harness_.FlushAll();
  EXPECT_TRUE(Marked());
  Restart();
  EXPECT_FALSE(harness_.store().was_rebuilt());
}

TEST_F(LatestRebuildTest, ReadsAndCommandsUseTheVersionsAtOnce) {
  const auto [k1, k2] = Fill();
  Spoil({{"k1", k1}, {"k2", k2}, {"k3", ""}});
  Restart();
  EXPECT_EQ(harness_.Range({.keys = {"k1", {}}}).kvs.front().value, "new");
  EXPECT_EQ(harness_.Range({.keys = {"k2", {}}}).count, 0);
  EXPECT_EQ(harness_.Range({.keys = {"k3", {}}}).count, 1);
  EXPECT_EQ(Count(), 9);
  EXPECT_EQ(harness_.Range({.keys = {"k1", "k4"}, .keys_only = true}).kvs.size(), 2u);
  EXPECT_EQ(harness_.Delete("k2"), 0);
  harness_.Put("k1", "newer");
  const OwnedKeyValue kv = harness_.Range({.keys = {"k1", {}}}).kvs.front();
  EXPECT_EQ(kv.version, 3);
  EXPECT_EQ(kv.create_revision, 3);
}

TEST_F(LatestRebuildTest, TheFamilyIsRightAfterwards) {
  const auto [k1, k2] = Fill();
  const Entries right = harness_.Entries(Family::kLatest);
  Spoil({{"k1", k1}, {"k2", k2}, {"k3", ""}, {"nobody", k1}});
  ASSERT_NE(harness_.Entries(Family::kLatest), right);
  Restart();
  AwaitRebuild();
  EXPECT_EQ(harness_.Entries(Family::kLatest), right);
  EXPECT_EQ(Count(), 9);
  EXPECT_EQ(harness_.store().stats().keys, 9);
  Restart();
  EXPECT_EQ(harness_.Range({.keys = {"k1", {}}}).kvs.front().value, "new");
  EXPECT_TRUE(harness_.store().was_rebuilt()) << "earlier decisions may stay wrong";
}

TEST_F(LatestRebuildTest, KeysThatWereMiscountedAreCountedAnew) {
  Fill();
  {
    const auto files = Files();
    auto point = ReadDurablePoint(*files);
    ASSERT_TRUE(point.ok() && point->has_value());
    (*point)->keys = 5;
    const auto batch = files->NewBatch();
    batch->Put(Family::kSystem, kDurablePointKey, EncodeDurablePoint(**point));
    ASSERT_TRUE(batch->Commit().ok());
  }
  Restart();
  EXPECT_EQ(Count(), 9) << "the count of the files is not used yet";
  harness_.Put("k2", "again");  // during the rebuild
  harness_.Delete("k9");
  harness_.Put("l", "new");
  AwaitRebuild();
  EXPECT_EQ(harness_.store().stats().keys, 10);
  EXPECT_EQ(Count(), 10);
  harness_.FlushAll();
  Restart();
  EXPECT_EQ(harness_.store().stats().keys, 10);
}

// An earlier release that continues with the files does not know the mark.
TEST_F(LatestRebuildTest, AMarkOfAnOlderPointDoesNotCount) {
  Fill();
  const auto files = Files();
  auto point = ReadDurablePoint(*files);
  ASSERT_TRUE(point.ok() && point->has_value());
  (*point)->applied.index = (*point)->applied.index.Next();
  const auto batch = files->NewBatch();
  batch->Put(Family::kSystem, kDurablePointKey, EncodeDurablePoint(**point));
  ASSERT_TRUE(batch->Commit().ok());
  EXPECT_FALSE(Marked());
}

TEST_F(LatestRebuildTest, TheComparisonFindsEachKindOfDifference) {
  const auto [k1, k2] = Fill();
  const auto compare = [this] { return CompareLatest(*Files(), "", {.keys = 100}).status(); };
  EXPECT_TRUE(compare().ok());
  const std::map<std::string, std::string> faults = {{"k1", k1}, {"k2", k2}, {"k3", ""}};
  for (const auto& [key, entry] : faults) {
    std::string right;
    const Result<bool> was = Files()->Get(Family::kLatest, key, &right);
    ASSERT_TRUE(was.ok());
    Spoil({{key, entry}});
    const Status found = compare();
    EXPECT_EQ(found.code(), StatusCode::kAborted);
    EXPECT_NE(found.message().find(key), std::string::npos) << found;
    Spoil({{key, *was ? right : ""}});
  }
  EXPECT_TRUE(compare().ok());
}

TEST_F(LatestRebuildTest, PiecesCoverAllKeysOnce) {
  Fill();
  std::vector<std::string> begins;
  std::string from;
  while (true) {
    const auto rest = CompareLatest(*Files(), from, {.keys = 4});
    ASSERT_TRUE(rest.ok()) << rest.status();
    if (!rest->has_value()) break;
    begins.push_back(from = **rest);
  }
  EXPECT_THAT(begins, ElementsAre("k4", "k8"));
}

// After a power cut at any moment of the rebuild, the files are either rebuilt again or right.
TEST_F(LatestRebuildTest, APowerCutAtAnyStepDoesNoHarm) {
  Fill();
  const Entries right = harness_.Entries(Family::kLatest);
  bool finished = false;
  for (uint64_t steps = 1; !finished; ++steps) {
    ASSERT_LT(steps, 200u);
    Spoil({{"k3", ""}, {"k4", ""}});
    Restart(env::sim::CrashKind::kPower);
    harness_.host().process()->CrashAtFileOperation(steps, env::sim::CrashKind::kPower);
    ASSERT_TRUE(RunUntilRebuilt());
    finished = harness_.alive();
    if (finished) {
      harness_.host().process()->CrashAtFileOperation(0, env::sim::CrashKind::kPower);
    } else {
      harness_.StartAgain();
    }
    EXPECT_EQ(Count(), 9);
    if (!Marked()) AwaitRebuild();  // the last flush may have been durable
    EXPECT_EQ(harness_.Entries(Family::kLatest), right);
  }
}

}  // namespace
}  // namespace cairn::mvcc::latest_rebuild_test
