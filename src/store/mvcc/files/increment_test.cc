// A store that adds an increment is then equal to the store that the increment came from.
#include "src/store/mvcc/files/increment.h"

#include <gtest/gtest.h>
#include <stdlib.h>

#include <atomic>
#include <filesystem>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "src/base/random.h"
#include "src/env/posix/real_env.h"
#include "src/store/mvcc/files/change_journal.h"
#include "src/store/mvcc/store.h"
#include "src/store/mvcc/tables/table_files.h"

namespace cairn::mvcc::increment_test {
namespace {

class IncrementTest : public ::testing::Test {
 protected:
  void SetUp() override {
    folder_ = ::testing::TempDir() + "/cairn_increment_XXXXXX";
    ASSERT_NE(::mkdtemp(folder_.data()), nullptr);
  }
  void TearDown() override { std::filesystem::remove_all(folder_); }

  std::unique_ptr<SortedFiles> Files(const std::string& name) {
    auto files = tables::Open(env_.env().files, folder_ + "/" + name);
    EXPECT_TRUE(files.ok()) << files.status();
    return std::move(*files);
  }
  std::unique_ptr<SortedFiles> FilesToRead(const std::string& name) {
    auto files = tables::OpenToRead(env_.env().files, folder_ + "/" + name);
    EXPECT_TRUE(files.ok()) << files.status();
    return std::move(*files);
  }
  std::unique_ptr<Store> Open(const std::string& name) {
    auto store = Store::Open(env_.loop(), Files(name), {.window_bytes = 20'000});
    EXPECT_TRUE(store.ok()) << store.status();
    return std::move(*store);
  }

  // What an entry does depends only on its index.
  void Apply(Store& store, uint64_t index) {
    Random random(index);
    WriteTxn& txn = store.Begin({Term(1), LogIndex(index)});
    if (index == compact_at_) {
      ASSERT_TRUE(txn.Compact(compact_to_).ok());
    }
    for (uint64_t changes = random.Below(3); changes > 0; --changes) {
      // Some keys have bytes that are escaped in the files.
      const std::string key =
          "key" + std::string(random.Below(3), '\0') + std::to_string(random.Below(300));
      if (random.Chance(0.3)) {
        ASSERT_TRUE(txn.DeleteRange({key, {}}).ok());
      } else {
        ASSERT_TRUE(txn.Put(key, std::to_string(index), 0).ok());
      }
    }
    const std::string record = "record" + std::to_string(random.Below(50));
    if (random.Chance(0.4)) {
      txn.EraseRecord(record);
    } else {
      txn.SetRecord(record, std::to_string(index));
    }
    if (random.Chance(0.1)) txn.SetSystem("system" + std::to_string(random.Below(5)), record);
    if (random.Chance(0.1)) txn.EraseSystem("system" + std::to_string(random.Below(5)));
    txn.Commit();
  }
  void ApplyUpTo(Store& store, uint64_t last) {
    for (uint64_t index = store.applied().index.value + 1; index <= last; ++index) {
      Apply(store, index);
      if (index % 50 == 0) env_.loop().RunTurn(env::Duration(0));
    }
    store.Flush();
    while (store.durable() != store.applied()) env_.loop().RunTurn(env::milliseconds(20));
  }

  std::vector<std::string> Changes(Store& store, int64_t revision) {
    std::vector<std::string> all;
    Revision from{revision, 0};
    while (from.main <= store.revision()) {
      const auto next = store.Changes(from, INT64_MAX, 1 << 20, [&](const Change& c) {
        all.push_back(std::to_string(c.revision.main) + "." + std::to_string(c.revision.sub) +
                      (c.deleted ? "-" : "+") + std::string(c.kv.key) + "=" +
                      std::string(c.kv.value));
      });
      EXPECT_TRUE(next.ok()) << next.status();
      if (!next.ok()) break;
      from = *next;
    }
    return all;
  }

  // Makes an increment of the store `ahead` since the revision `since`, and adds it to the store
  // `name`.
  Result<bool> Transfer(const std::string& ahead, int64_t since, const std::string& name) {
    const auto whole = FilesToRead(ahead);
    std::filesystem::remove_all(folder_ + "/increment");
    const auto made = MakeIncrement(*whole, {.since = since, .most_bytes = most_bytes_}, stop_,
                                    *Files("increment"));
    if (!made.ok() || !*made) return made;
    if (Status s = AddIncrement(*FilesToRead("increment"), stop_, *Files(name)); !s.ok()) return s;
    return true;
  }

  std::string folder_;
  env::posix::RealEnv env_;
  std::atomic<bool> stop_ = false;
  uint64_t most_bytes_ = 1 << 30;
  uint64_t compact_at_ = 0;
  int64_t compact_to_ = 0;
};

TEST_F(IncrementTest, ItBringsTheJournalOfChanges) {
  std::unique_ptr<Store> ahead = Open("a"), behind = Open("b");
  ApplyUpTo(*ahead, 100);
  ApplyUpTo(*behind, 100);
  const Moment marked{100, ahead->revision()};
  ahead->AddMark({1, 1, 1, marked});
  behind->AddMark({2, 2, 1, marked});
  ApplyUpTo(*behind, 150);
  ApplyUpTo(*ahead, 600);
  const int64_t since = behind->revision();
  ahead.reset();
  behind.reset();

  const Result<bool> added = Transfer("a", since, "b");
  ASSERT_TRUE(added.ok() && *added) << added.status();
  const Result<bool> covered = JournalCovers(*FilesToRead("b"), marked);
  EXPECT_TRUE(covered.ok() && *covered) << covered.status();
  behind = Open("b");
  EXPECT_TRUE(behind->HasMark(1));
  EXPECT_FALSE(behind->HasMark(2));
  ApplyUpTo(*behind, 700);
}

TEST_F(IncrementTest, WhoGetsItIsAsWhoGaveIt) {
  const auto compact_when = {0, 900, 1500};
  for (const int compact_at : compact_when) {
    SCOPED_TRACE(compact_at);
    const std::string a = "a" + std::to_string(compact_at), b = "b" + std::to_string(compact_at);
    std::unique_ptr<Store> ahead = Open(a), behind = Open(b);
    compact_at_ = static_cast<uint64_t>(compact_at);
    compact_to_ = 300;
    ApplyUpTo(*behind, 1000);
    const int64_t since = behind->revision();
    ApplyUpTo(*behind, 1100);  // further than the revision that it asks for
    ASSERT_GT(behind->revision(), since);
    ASSERT_GE(since, compact_to_);
    ApplyUpTo(*ahead, 3000);
    ahead.reset();
    behind.reset();
    const auto done = Transfer(a, since, b);
    ASSERT_TRUE(done.ok()) << done.status();
    ASSERT_TRUE(*done);
    ahead = Open(a), behind = Open(b);
    for (const uint64_t upto : {3000, 3300}) {
      ApplyUpTo(*ahead, upto);
      ApplyUpTo(*behind, upto);
      EXPECT_EQ(ahead->applied(), behind->applied());
      EXPECT_EQ(ahead->revision(), behind->revision());
      EXPECT_EQ(ahead->compacted_revision(), behind->compacted_revision());
      EXPECT_EQ(ahead->stats().keys, behind->stats().keys);
      EXPECT_EQ(*ahead->Hash(), *behind->Hash());
      const int64_t from = std::max<int64_t>(ahead->compacted_revision(), 2);
      EXPECT_EQ(Changes(*ahead, from), Changes(*behind, from));
    }
  }
}

// A compaction may have removed all traces of a deletion.
TEST_F(IncrementTest, ThereIsNoneBehindWhatIsCompacted) {
  ApplyUpTo(*Open("b"), 500);
  compact_at_ = 1000;
  auto ahead = Open("a");
  ApplyUpTo(*ahead, 999);
  compact_to_ = ahead->revision();
  ApplyUpTo(*ahead, 1200);
  ahead.reset();
  const auto below = Transfer("a", compact_to_ - 1, "b");
  ASSERT_TRUE(below.ok()) << below.status();
  EXPECT_FALSE(*below);
  // From the compacted revision on, everything is there. But a store that has less cannot use it.
  EXPECT_EQ(Transfer("a", compact_to_, "b").status().code(), StatusCode::kFailedPrecondition);
}

TEST_F(IncrementTest, OneThatIsTooLargeOrUnwantedIsNotMade) {
  ApplyUpTo(*Open("b"), 100);
  ApplyUpTo(*Open("a"), 3000);
  most_bytes_ = 10'000;
  const auto large = Transfer("a", 50, "b");
  ASSERT_TRUE(large.ok()) << large.status();
  EXPECT_FALSE(*large);
  most_bytes_ = UINT64_MAX;
  stop_ = true;
  EXPECT_EQ(Transfer("a", 50, "b").status().code(), StatusCode::kCancelled);
}

// An increment never takes a store back in time.
TEST_F(IncrementTest, WhoIsAsFarAlreadyTakesNone) {
  ApplyUpTo(*Open("b"), 600);
  ApplyUpTo(*Open("a"), 600);
  EXPECT_EQ(Transfer("a", 50, "b").status().code(), StatusCode::kFailedPrecondition);
}

// An increment lacks most keys, so no member may serve from it.
TEST_F(IncrementTest, ItIsNotTakenForAWholeSet) {
  ApplyUpTo(*Open("b"), 500);
  ApplyUpTo(*Open("a"), 600);
  ASSERT_TRUE(Transfer("a", 50, "b").ok());
  const auto store = Store::Open(env_.loop(), Files("increment"), {});
  EXPECT_EQ(store.status().code(), StatusCode::kDataLoss);
}

}  // namespace
}  // namespace cairn::mvcc::increment_test
