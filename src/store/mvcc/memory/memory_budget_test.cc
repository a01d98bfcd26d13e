#include "src/store/mvcc/memory/memory_budget.h"

#include <gtest/gtest.h>

#include <deque>
#include <thread>

#include "src/env/sim/loops.h"
#include "src/store/mvcc/memory/key_table.h"
#include "src/store/mvcc/store_harness.h"

namespace cairn::mvcc::memory_budget_test {
namespace {

constexpr StoreOptions kSizes{
    .window_bytes = 256 << 10, .key_table_bytes = 256 << 10, .value_cache_bytes = 1 << 20};

// The parameter is the number of loops.
class MemoryBudgetTest : public ::testing::TestWithParam<int> {
 protected:
  MemoryBudgetTest() {
    for (int lane = 1; lane < GetParam(); ++lane) {
      lanes_.push_back(env::sim::SimLoops(process_).NewLane(static_cast<env::Lane>(lane)));
    }
    for (env::sim::Process* loop : process_.loops())
      budgets_.emplace_back(*loop, kSizes, budgets_.empty() ? nullptr : &budgets_.front());
    for (const auto& lane : lanes_) lane->Start();
  }
  MemoryBudget::Sums Settled() {
    for (const MemoryBudget& budget : budgets_) {
      const MemoryBudget::Sums& sums = budget.sums();
      for (env::LaneSum::View* sum : {&sums.keys, &sums.values, &sums.sealed_windows})
        sum->Settle();
    }
    return budgets_.front().sums();
  }
  size_t WithError(size_t limit) const { return limit + lanes_.size() * limit / 1024; }
  std::unique_ptr<Store> Open(FilesCounts* counts) {
    auto files = tables::Open(process_.env().files, "/data/" + std::to_string(++folders_));
    return Store::Open(*process_.loops()[folders_ % GetParam()],
                       std::make_unique<CountingFiles>(std::move(files).value(), counts), kSizes,
                       &budgets_[folders_ % GetParam()])
        .value();
  }
  static std::string Value(int key) { return std::string(500, 'v') + std::to_string(key); }
  static void Put(Store& store, int key) {
    WriteTxn& txn = store.Begin({Term(1), store.applied().index.Next()});
    ASSERT_TRUE(txn.Put(std::to_string(key), Value(key), 0).ok());
    txn.Commit();
  }
  void Fill(Store& store, int keys) {
    for (int key = 0; key < keys; ++key) Put(store, key);
    store.Flush();
    world_.RunFor(env::seconds(5));
  }
  void Read(Store& store, int keys) {
    for (int key = 0; key < keys; ++key) {
      const std::string name = std::to_string(key);
      ASSERT_EQ(Ask(store, {.keys = {name, {}}})->kvs.at(0).value, Value(key));
    }
    world_.RunFor(env::seconds(1));
  }

  env::sim::World world_{1};
  env::sim::Host& host_ = world_.AddHost("m");
  env::sim::Process& process_ = host_.Start([](env::sim::Process& p) { p.OnDeath([] {}); });
  std::vector<std::unique_ptr<env::SideLoop>> lanes_;
  std::deque<MemoryBudget> budgets_;
  FilesCounts ignored_;
  int folders_ = 0;
};
INSTANTIATE_TEST_SUITE_P(Loops, MemoryBudgetTest, ::testing::Values(1, 3));

TEST_P(MemoryBudgetTest, TheLargestStoreMakesRoomForASmallOne) {
  auto large = Open(&ignored_);
  Fill(*large, 4000);
  Read(*large, 4000);
  ASSERT_EQ(Settled().values.all(), kSizes.value_cache_bytes) << "alone, it has everything";
  FilesCounts counts;
  auto small = Open(&counts);
  Fill(*small, 500);
  for (int round = 0; round < 10; ++round) Read(*small, 500);
  Read(*large, 4000);
  counts = {};
  Read(*small, 500);
  EXPECT_EQ(counts.gets, FilesCounts().gets);
  EXPECT_EQ(counts.cursors, 0);
  EXPECT_LE(Settled().keys.all(), WithError(kSizes.key_table_bytes));
  EXPECT_LE(Settled().values.all(), kSizes.value_cache_bytes);
  large.reset();
  small.reset();
  EXPECT_EQ(Settled().keys.all() + Settled().values.all() + Settled().sealed_windows.all(), 0u);
}

TEST_P(MemoryBudgetTest, ManyWindowsTogetherAreNoLargerThanTwo) {
  const auto quiet = Open(&ignored_);
  Put(*quiet, 0);
  std::vector<std::unique_ptr<Store>> busy(20);
  for (auto& store : busy) store = Open(&ignored_);
  for (int key = 0; key < 100; ++key) {
    for (auto& store : busy) Put(*store, key);
    world_.RunFor(env::milliseconds(100));
    uint64_t open = 0;
    for (auto& store : busy) open += store->stats().window_bytes;
    ASSERT_LE(open, WithError(2 * kSizes.window_bytes));
  }
  EXPECT_EQ(quiet->stats().flushes, 0u);
  for (auto& store : busy) Read(*store, 100);
}

TEST_P(MemoryBudgetTest, AStuckLoopWithTheLargestWindowDoesNotLetTheOthersGrow) {
  std::vector<std::unique_ptr<Store>> stores(30);
  for (auto& store : stores) store = Open(&ignored_);
  for (int key = 0; key < 180; ++key) Put(*stores[0], key);
  if (GetParam() > 1) process_.loops()[1]->StallFor(env::seconds(1000));
  for (int key = 0; key < 100; ++key) {
    for (size_t i = 0; i < stores.size(); ++i) {
      if (i % 3 != 0) Put(*stores[i], key);  // every third is on the stuck loop
    }
    world_.RunFor(env::milliseconds(100));
    uint64_t open = 0;
    for (auto& store : stores) open += store->stats().window_bytes;
    ASSERT_LE(open, WithError(3 * kSizes.window_bytes));
  }
}

TEST_P(MemoryBudgetTest, OnlyStoresThatWaitForTheDiskAreOverloaded) {
  const auto quiet = Open(&ignored_);
  std::vector<std::unique_ptr<Store>> busy(4);
  for (auto& store : busy) {
    store = Open(&ignored_);
    for (int key = 0; key < 500; ++key) Put(*store, key);
    EXPECT_EQ(busy.front()->overloaded(), store == busy.back());
  }
  EXPECT_FALSE(quiet->overloaded());
  world_.RunFor(env::seconds(5));
  EXPECT_FALSE(busy.front()->overloaded());
}

TEST_P(MemoryBudgetTest, AFlushWaitsForRoomWhileReadsGoOnAndCheckpointsFail) {
  const auto store = Open(&ignored_);
  Status flushed, copied;
  store->observers().flush.Add(this, [&flushed](const Status& s) { flushed = s; });
  EXPECT_FALSE(store->DiskIsNearlyFull());
  host_.disk().faults().capacity_bytes = host_.disk().used_bytes() + 1000;
  Fill(*store, 10);
  EXPECT_TRUE(store->DiskIsNearlyFull());
  Read(*store, 10);
  store->Checkpoint("/data/copy", "", [&copied](const auto& made) { copied = made.status(); });
  world_.RunFor(env::seconds(5));
  EXPECT_EQ(copied.code(), StatusCode::kResourceExhausted);
  host_.disk().faults() = {};
  world_.RunFor(env::seconds(5));
  EXPECT_EQ(flushed, OkStatus());
  EXPECT_EQ(store->durable(), store->applied());
  EXPECT_FALSE(store->DiskIsNearlyFull());
}

TEST(SharedValueCacheTest, AnotherLoopMayFillItWithinACall) {
  constexpr size_t kLimit = kSizes.value_cache_bytes;
  env::LaneSum sum;
  const std::jthread other([&sum](const std::stop_token& stop) {
    for (env::LaneTally held(&sum[2], kLimit); !stop.stop_requested();)
      held.Set(kLimit - held.own());
  });
  ValueCache cache(kLimit, &sum[1]);
  KeyTable table(kLimit, /*seed=*/1);
  KeyState* const state = table.Insert("k", table.Hash("k"), 0, {});
  for (int added = 0; added < 100'000; added += cache.Shrink() ? 1 : 0) {
    cache.Add(state, "v");
    ASSERT_EQ(cache.bytes(), state->has_copy ? ValueCache::kBlockBytes : 0);
  }
}

// As in a restore, which must end with the error.
TEST_P(MemoryBudgetTest, AStoreOnItsOwnDoesNotWaitForRoom) {
  StoreHarness h(1);
  h.Put("k", std::string(5000, 'v'));
  h.host().disk().faults().capacity_bytes = h.host().disk().used_bytes() + 1000;
  h.store().Flush();
  h.world().RunFor(env::seconds(5));
  EXPECT_EQ(h.flush_status().code(), StatusCode::kResourceExhausted);
}

}  // namespace
}  // namespace cairn::mvcc::memory_budget_test
