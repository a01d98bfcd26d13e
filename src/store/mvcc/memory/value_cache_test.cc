#include "src/store/mvcc/memory/value_cache.h"

#include <gtest/gtest.h>

#include <map>
#include <string>
#include <vector>

#include "src/base/random.h"
#include "src/store/mvcc/memory/key_table.h"

namespace cairn::mvcc::value_cache_test {
namespace {

constexpr size_t kBlock = ValueCache::kBlockBytes;

KeyState* Key(KeyTable& table, int i) {
  const std::string key = "key" + std::to_string(i);
  const uint64_t hash = table.Hash(key);
  KeyState* state = table.Find(key, hash);
  return state != nullptr ? state : table.Insert(key, hash, 0);
}

TEST(ValueCacheTest, HoldsWithinItsBoundWhatWasAdded) {
  KeyTable table(10'000 * KeyTable::Cost(8), 1);
  ValueCache cache(4 * kBlock);
  const std::string value(1000, 'v');
  int added = 0;
  while (!cache.full()) cache.Add(Key(table, added++), value);
  EXPECT_EQ(cache.bytes(), 4 * kBlock);
  for (int i = 0; i < added; ++i) {
    ASSERT_TRUE(Key(table, i)->has_copy) << i;
    EXPECT_EQ(ValueCache::Read(Key(table, i)), value);
  }
  while (added < 1000) cache.Add(Key(table, added++), value);
  EXPECT_EQ(cache.bytes(), 4 * kBlock);
}

TEST(ValueCacheTest, WhatIsReadOutlivesWhatIsNot) {
  KeyTable table(100'000 * KeyTable::Cost(8), 1);
  ValueCache cache(8 * kBlock);
  const std::string value(500, 'v');
  for (int i = 0; i < 100; ++i) cache.Add(Key(table, i), value);
  // Fills the ring several times, and reads one half of the values in between.
  for (int i = 1000; i < 6000; ++i) {
    cache.Add(Key(table, i), value);
    if (i % 200 == 0) {
      for (int read = 0; read < 50; ++read) {
        if (Key(table, read)->has_copy) (void)ValueCache::Read(Key(table, read));
      }
    }
  }
  int kept = 0, others = 0;
  for (int i = 0; i < 50; ++i) kept += Key(table, i)->has_copy ? 1 : 0;
  for (int i = 50; i < 100; ++i) others += Key(table, i)->has_copy ? 1 : 0;
  EXPECT_EQ(kept, 50);
  EXPECT_EQ(others, 0);
}

TEST(ValueCacheTest, ABlockWhoseValuesAreAllReadStillMakesRoom) {
  KeyTable table(100'000 * KeyTable::Cost(8), 1);
  ValueCache cache(2 * kBlock);
  for (int i = 0; i < 5000; ++i) {
    cache.Add(Key(table, i), std::string(200, 'v'));
    ASSERT_TRUE(Key(table, i)->has_copy);
    (void)ValueCache::Read(Key(table, i));
  }
  EXPECT_EQ(cache.bytes(), 2 * kBlock);
}

TEST(ValueCacheTest, LongValuesAndACacheWithoutRoomHoldNothing) {
  KeyTable table(10 * KeyTable::Cost(8), 1);
  ValueCache cache(2 * kBlock), none(kBlock);
  cache.Add(Key(table, 1), std::string(ValueCache::kMaxValueBytes + 1, 'v'));
  none.Add(Key(table, 2), "v");
  EXPECT_FALSE(Key(table, 1)->has_copy);
  EXPECT_FALSE(Key(table, 2)->has_copy);
  EXPECT_TRUE(none.full());
  cache.Add(Key(table, 1), "");
  ASSERT_TRUE(Key(table, 1)->has_copy);
  EXPECT_EQ(ValueCache::Read(Key(table, 1)), "");
}

// A copy is dropped when its key gets a newer version, or when its state is dropped.
TEST(ValueCacheTest, NoStateIsLeftWithACopyThatIsNotItsOwn) {
  Random random(3);
  KeyTable table(300 * KeyTable::Cost(8), 1);
  ValueCache cache(3 * kBlock);
  BlockPool pool(1);
  Window window(0, &pool);
  std::map<int, std::string> newest;
  int64_t revision = 1;
  for (int step = 0; step < 60'000; ++step) {
    const int i = static_cast<int>(random.Below(1000));
    KeyState* state = Key(table, i);  // drops others beyond the table's limit
    if (state->mod_main == 0) newest.erase(i);
    if (state->has_copy) {
      ASSERT_EQ(ValueCache::Read(state), newest.at(i));
    } else {
      newest[i] = std::string(random.Below(400), static_cast<char>('a' + step % 26));
      cache.Add(state, newest[i]);
      state->mod_main = -1;  // at or below the files revision, for the table
    }
    if (random.Chance(0.001)) {
      Window other(revision, &pool);
      ++revision;
      other.Append(state, {revision, 0}, {.create_revision = revision, .version = 1}, "newer");
      ASSERT_FALSE(state->has_copy);
      state->mod_main = -1;  // in the files again
      newest.erase(i);
    }
  }
}

}  // namespace
}  // namespace cairn::mvcc::value_cache_test
