#include "src/base/memory_pool.h"

#include <gtest/gtest.h>

#include <thread>

namespace cairn::memory_pool_test {

constexpr size_t kMiB = 1 << 20;

TEST(MemoryPool, LendsWhatOthersDoNotUseUntilTheyNeedIt) {
  MemoryPool pool(100 * kMiB);
  const MemoryPool::Share a = pool.Add("a", 10 * kMiB);
  EXPECT_EQ(a.credit(), 0u);
  const MemoryPool::Share b = pool.Add("b", 20 * kMiB);
  a.SetUsed(30 * kMiB);
  EXPECT_EQ(a.credit(), 20 * kMiB);
  EXPECT_EQ(pool.stats()[1].limit_bytes, 20 * kMiB) << "its own part stays available";
  b.SetUsed(15 * kMiB);
  EXPECT_EQ(a.credit(), 5 * kMiB);
  EXPECT_EQ(b.credit(), 0u);
  a.SetUsed(4 * kMiB);
  EXPECT_EQ(b.credit(), 6 * kMiB);
}

TEST(MemoryPool, AllLoansTogetherHaveALimit) {
  MemoryPool pool(8 * kMiB);
  const MemoryPool::Share a = pool.Add("a", kMiB), b = pool.Add("b", kMiB);
  pool.Add("idle", 100 * kMiB);
  a.SetUsed(7 * kMiB);
  EXPECT_EQ(a.credit(), 8 * kMiB);
  EXPECT_EQ(b.credit(), 2 * kMiB);
}

TEST(MemoryPool, ThePartsOfOneServiceLendToEachOtherAndCountAsOne) {
  MemoryPool pool(100 * kMiB);
  const MemoryPool::Share first = pool.Add("a", 2 * kMiB), second = pool.Add("a", 2 * kMiB);
  pool.Add("b", 3 * kMiB);
  second.SetUsed(kMiB);
  second.CountWait();
  EXPECT_EQ(first.credit(), 4 * kMiB);
  first.SetUsed(3 * kMiB);
  const std::vector<MemoryPool::Stats> all = pool.stats();
  ASSERT_EQ(all.size(), 2u);
  EXPECT_EQ(all[0].used_bytes, 4 * kMiB);
  EXPECT_EQ(all[0].limit_bytes, 7 * kMiB);
  EXPECT_EQ(all[0].waits, 1u);
}

TEST(MemoryPool, ThreadsLoseNothing) {
  MemoryPool pool(2 * kMiB);
  const MemoryPool::Share a = pool.Add("a", 2 * kMiB), b = pool.Add("b", 2 * kMiB);
  const auto work = [](MemoryPool::Share share) {
    for (size_t i = 1; i <= 10'000; ++i) {
      share.SetUsed(i % 5 * kMiB);
      share.CountWait();
    }
  };
  std::thread first(work, a), second(work, b);
  work(a);
  first.join();
  second.join();
  EXPECT_EQ(a.credit(), 2 * kMiB);
  EXPECT_EQ(b.credit(), 2 * kMiB);
  EXPECT_EQ(pool.stats()[0].waits, 20'000u);
}

}  // namespace cairn::memory_pool_test
