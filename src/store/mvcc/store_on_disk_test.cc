// The Store as a member runs it: on tables in a real folder, a real loop and a real flush thread.
#include <gtest/gtest.h>
#include <stdlib.h>
#include <sys/resource.h>

#include <atomic>
#include <filesystem>
#include <map>
#include <string>

#include "src/base/random.h"
#include "src/env/posix/real_env.h"
#include "src/store/mvcc/files/forwarding_files.h"
#include "src/store/mvcc/store.h"
#include "src/store/mvcc/tables/table_files.h"

namespace cairn::mvcc::store_on_disk_test {
namespace {

struct Priorities {
  std::atomic<int> flush_nice = 0;  // of the thread that has written the latest batch
};

class PriorityFiles final : public ForwardingFiles {
 public:
  PriorityFiles(std::unique_ptr<SortedFiles> files, Priorities* seen)
      : ForwardingFiles(std::move(files)), seen_(seen) {}
  std::unique_ptr<Batch> NewBatch() override {
    seen_->flush_nice = getpriority(PRIO_PROCESS, 0);
    return ForwardingFiles::NewBatch();
  }

 private:
  Priorities* const seen_;
};

class StoreOnDiskTest : public ::testing::Test {
 protected:
  static constexpr uint64_t kCompactEvery = 5000;
  static constexpr int64_t kKeepRevisions = 500;

  void SetUp() override {
    folder_ = ::testing::TempDir() + "/cairn_store_XXXXXX";
    ASSERT_NE(::mkdtemp(folder_.data()), nullptr);
    Open();
  }
  void TearDown() override {
    store_.reset();
    std::filesystem::remove_all(folder_);
  }
  void Open() {
    store_.reset();
    auto files = tables::Open(env_.env().files, folder_ + "/store", tables::Options());
    ASSERT_TRUE(files.ok()) << files.status();
    auto store =
        Store::Open(env_.loop(), std::make_unique<PriorityFiles>(std::move(*files), &priorities_),
                    {.window_bytes = 100'000, .key_table_bytes = 48'000});
    ASSERT_TRUE(store.ok()) << store.status();
    store_ = std::move(*store);
    store_->observers().flush.Add(this, [](const Status& s) { ASSERT_TRUE(s.ok()) << s; });
  }
  void Turn() { env_.loop().RunTurn(env::milliseconds(50)); }
  void FlushAll() {
    store_->Flush();
    while (store_->durable() != store_->applied()) Turn();
  }

  // What an entry does depends only on its index, so that it can be replayed.
  void Apply(uint64_t index) {
    Random random(index);
    WriteTxn& txn = store_->Begin({Term(1), LogIndex(index)});
    if (index % kCompactEvery == 0) {
      ASSERT_TRUE(txn.Compact(store_->revision() - kKeepRevisions).ok());
    }
    const std::string key = "key" + std::to_string(random.Below(2000));
    if (random.Chance(0.1)) {
      ASSERT_TRUE(txn.DeleteRange({key, {}}).ok());
    } else {
      ASSERT_TRUE(txn.Put(key, std::to_string(index), 0).ok());
    }
    txn.SetSystem("index", std::to_string(index));
    txn.Commit();
  }
  std::map<std::string, std::string> Wanted(uint64_t last) const {
    std::map<std::string, std::string> wanted;
    for (uint64_t index = 1; index <= last; ++index) {
      Random random(index);
      const std::string key = "key" + std::to_string(random.Below(2000));
      if (random.Chance(0.1)) {
        wanted.erase(key);
      } else {
        wanted[key] = std::to_string(index);
      }
    }
    return wanted;
  }
  void Compare(uint64_t last) {
    const auto wanted = Wanted(last);
    std::map<std::string, std::string> got;
    const auto summary = store_->Range({.keys = {"a", std::string_view("\0", 1)}},
                                       [&](const KeyValue& kv) { got.emplace(kv.key, kv.value); });
    ASSERT_TRUE(summary.ok()) << summary.status();
    EXPECT_EQ(got, wanted);
    EXPECT_EQ(summary->count, static_cast<int64_t>(wanted.size()));
    EXPECT_EQ(store_->stats().keys, summary->count);
    for (const auto& entry : wanted) {
      const auto one = store_->Range({.keys = {entry.first, {}}}, [&](const KeyValue& kv) {
        EXPECT_EQ(kv.value, entry.second);
      });
      ASSERT_TRUE(one.ok());
      EXPECT_EQ(one->count, 1);
    }
    EXPECT_EQ(store_->System("index"), std::to_string(last));
  }

  std::string folder_;
  Priorities priorities_;
  env::posix::RealEnv env_;
  std::unique_ptr<Store> store_;
};

TEST_F(StoreOnDiskTest, FlushesRestartsAndReplays) {
  uint64_t last = 0;
  for (int life = 0; life < 4; ++life) {
    for (; last < 6000u * (life + 1); ++last) {
      Apply(last + 1);
      if (last % 50 == 0) env_.loop().RunTurn(env::Duration(0));  // flushes run in parallel
    }
    Compare(last);
    if (life % 2 == 0) FlushAll();
    const Result<uint64_t> hash = store_->Hash();
    const raft::EntryId durable = store_->durable();
    Open();
    ASSERT_GE(store_->applied().index, durable.index);
    ASSERT_GT(durable.index.value, 0u);
    for (uint64_t i = store_->applied().index.value + 1; i <= last; ++i) Apply(i);
    Compare(last);
    EXPECT_EQ(store_->Hash().value(), hash.value());
  }
  EXPECT_GT(store_->stats().files_bytes, 0u);
}

TEST_F(StoreOnDiskTest, CompactionKeepsTheRest) {
  for (uint64_t i = 1; i < 3 * kCompactEvery; ++i) Apply(i);
  FlushAll();
  const auto changes = [&] {
    std::map<int64_t, std::string> seen;
    Revision from{store_->revision() - kKeepRevisions, 0};
    while (from.main <= store_->revision()) {
      const auto next = store_->Changes(from, INT64_MAX, 10'000, [&](const Change& c) {
        seen[c.revision.main] = std::string(c.kv.key) + "=" + std::string(c.kv.value);
      });
      EXPECT_TRUE(next.ok()) << next.status();
      if (!next.ok()) break;
      from = *next;
    }
    return seen;
  };
  const auto before = changes();
  EXPECT_EQ(before.size(), kKeepRevisions + 1u);
  Apply(3 * kCompactEvery);
  const int64_t compacted = store_->compacted_revision();
  const Result<uint64_t> hash = store_->Hash();
  FlushAll();
  store_->RemoveHidden();
  while (store_->removed_revision() < compacted) Turn();
  Compare(3 * kCompactEvery);
  EXPECT_EQ(store_->Hash().value(), hash.value());
  EXPECT_EQ(store_->stats().compacted_revision, compacted);
  auto after = changes();
  after.erase(after.rbegin()->first);  // the changes of the last entry
  for (const auto& [revision, change] : after) EXPECT_EQ(before.at(revision), change);
  EXPECT_GE(after.size(), kKeepRevisions - 1u);
  // At the compacted revision everything can still be read, also after a restart.
  for (const bool again : {false, true}) {
    if (again) Open();
    const auto old = store_->Range({.keys = {"a", "z"}, .revision = compacted},
                                   [&](const KeyValue& kv) { EXPECT_FALSE(kv.value.empty()); });
    ASSERT_TRUE(old.ok()) << old.status();
    EXPECT_GT(old->count, 1000);
    EXPECT_FALSE(
        store_->Range({.keys = {"a", "z"}, .revision = compacted - 1}, [](const KeyValue&) {})
            .ok());
  }
}

// Nobody writes any more, and nobody asks for the removal.
TEST_F(StoreOnDiskTest, TheDiskSpaceOfWhatIsCompactedIsGivenBack) {
  const auto on_disk = [&] {
    uint64_t bytes = 0;
    std::error_code gone;  // a file may disappear after it is listed
    for (const auto& at : std::filesystem::recursive_directory_iterator(folder_)) {
      const uintmax_t size = at.is_regular_file(gone) ? at.file_size(gone) : 0;
      if (!gone) bytes += size;
    }
    return bytes;
  };
  Random random(1);
  uint64_t index = 0;
  for (int round = 0; round < 4; ++round) {
    for (int key = 0; key < 500; ++key) {
      std::string value(4000, '\0');
      for (char& c : value) c = static_cast<char>(random.Below(256));
      WriteTxn& txn = store_->Begin({Term(1), LogIndex(++index)});
      ASSERT_TRUE(txn.Put("key" + std::to_string(key), value, 0).ok());
      txn.Commit();
    }
    FlushAll();
  }
  ASSERT_GT(on_disk(), 7'000'000u);
  WriteTxn& txn = store_->Begin({Term(1), LogIndex(++index)});
  ASSERT_TRUE(txn.Compact(store_->revision()).ok());
  txn.Commit();
  // 2 MB are live. Up to a quarter of the files may stay dead, because cleaning would not pay.
  constexpr uint64_t kMostBytes = 2'800'000;
  while (on_disk() > kMostBytes || store_->stats().files_bytes > kMostBytes) Turn();
  Open();
  EXPECT_EQ(store_->stats().keys, 500);
  EXPECT_EQ(store_->Range({.keys = {"key", "l"}}, [](const KeyValue&) {})->count, 500);
}

// The versions of this key are far apart in the files' order, so the files never overlap.
TEST_F(StoreOnDiskTest, AKeyThatIsPutForLongTakesLittleSpace) {
  const std::string value(1000, 'v');
  uint64_t index = 0;
  for (int round = 0; round < 40; ++round) {
    for (int i = 0; i < 250; ++i) {
      WriteTxn& txn = store_->Begin({Term(1), LogIndex(++index)});
      ASSERT_TRUE(txn.Put("hot", value, 0).ok());
      txn.Commit();
    }
    WriteTxn& txn = store_->Begin({Term(1), LogIndex(++index)});
    ASSERT_TRUE(txn.Compact(store_->revision() - 50).ok());
    txn.Commit();
    FlushAll();
  }
  while (store_->stats().files_bytes >= 2'000'000) Turn();  // 10 MB have been written
  Open();
  EXPECT_EQ(store_->Range({.keys = {"hot", {}}}, [](const KeyValue&) {})->count, 1);
}

TEST_F(StoreOnDiskTest, OldRevisionsStayReadableInTheFiles) {
  for (uint64_t i = 1; i <= 4000; ++i) Apply(i);
  std::map<int64_t, int64_t> counts;
  for (int64_t revision = 2; revision <= store_->revision(); revision += 211) {
    counts[revision] = store_
                           ->Range({.keys = {"a", "z"}, .revision = revision, .count_only = true},
                                   [](const KeyValue&) {})
                           ->count;
  }
  FlushAll();
  for (const auto& at : counts) {
    const int64_t revision = at.first, count = at.second;
    int64_t visited = 0;
    const auto summary =
        store_->Range({.keys = {"a", "z"}, .revision = revision}, [&](const KeyValue& kv) {
          ++visited;
          EXPECT_LE(kv.mod_revision, revision);
        });
    EXPECT_EQ(summary->count, count);
    EXPECT_EQ(visited, count);
  }
  EXPECT_GT(counts.size(), 10u);
}

TEST_F(StoreOnDiskTest, AFlushThatAClientWaitsForHasTheNormalPriority) {
  const int normal = getpriority(PRIO_PROCESS, 0);
  Apply(1);
  bool made = false;
  store_->Checkpoint(folder_ + "/checkpoint", "", [&](const auto&) { made = true; });
  while (!made) Turn();
  EXPECT_EQ(priorities_.flush_nice, normal) << "a backup";

  Apply(2);
  store_->RemoveHidden();
  FlushAll();
  EXPECT_EQ(priorities_.flush_nice, normal) << "defrag, or a physical compaction";
}

TEST_F(StoreOnDiskTest, FlushesStopYieldingAfterOneHasHeldUpTheNext) {
  Apply(1);
  store_->Flush();
  Apply(2);
  FlushAll();
  Apply(3);
  FlushAll();
  EXPECT_EQ(priorities_.flush_nice, getpriority(PRIO_PROCESS, 0));
}

}  // namespace
}  // namespace cairn::mvcc::store_on_disk_test
