#include "src/store/mvcc/memory/key_table.h"

#include <gtest/gtest.h>

#include <algorithm>
#include <map>
#include <set>
#include <string>

#include "src/base/random.h"

namespace cairn::mvcc::key_table_test {
namespace {

// The cost of each key in these tests.
constexpr size_t kCost = KeyTable::Cost(8);

KeyState* Add(KeyTable& table, const std::string& key, int64_t mod, int64_t files_revision) {
  const uint64_t hash = table.Hash(key);
  KeyState* state = table.Find(key, hash);
  if (state == nullptr) state = table.Insert(key, hash, files_revision);
  state->mod_main = mod;
  return state;
}

TEST(KeyTableTest, KeepsWhatIsInMemoryAndBoundsTheRest) {
  KeyTable table(100 * kCost, 7);
  // The files have none of these keys, so none may be dropped, however small the limit.
  std::map<std::string, KeyState*> held;
  for (int i = 0; i < 5000; ++i) {
    const std::string key = "key" + std::to_string(i);
    held[key] = Add(table, key, 2 + i, 1);
  }
  EXPECT_EQ(table.size(), 5000u);
  for (const auto& [key, state] : held) EXPECT_EQ(table.Find(key, table.Hash(key)), state);
  // Now the files have all of them, and new keys push them out.
  for (int i = 0; i < 20000; ++i) Add(table, "new" + std::to_string(i), 1, 10000);
  EXPECT_LE(table.size(), 200u);
}

TEST(KeyTableTest, MatchesAMapUnderChurn) {
  Random random(11);
  KeyTable table(64 * kCost, 3);
  std::map<std::string, int64_t> pinned;  // key -> mod, those above the files revision
  int64_t revision = 1, files_revision = 1;
  for (int i = 0; i < 100000; ++i) {
    const std::string key = std::to_string(random.Below(700));
    KeyState* state = Add(table, key, ++revision, files_revision);
    EXPECT_EQ(state->key(), key);
    pinned[key] = revision;
    if (random.Below(200) == 0) {
      files_revision = revision - static_cast<int64_t>(random.Below(50));
      std::erase_if(pinned, [&](const auto& p) { return p.second <= files_revision; });
    }
    const std::string other = std::to_string(random.Below(700));
    KeyState* found = table.Find(other, table.Hash(other));
    if (const auto it = pinned.find(other); it != pinned.end()) {
      ASSERT_NE(found, nullptr);
      EXPECT_EQ(found->mod_main, it->second);
    }
    if (found != nullptr) {
      EXPECT_EQ(found->key(), other);
    }
  }
}

// Far more keys than the table holds, each used once. The keys that stay must be spread over the
// table.
TEST(KeyTableTest, EvictionLeavesNoLongRuns) {
  KeyTable table((1 << 16) * kCost, 5);
  size_t longest = 0;
  for (int i = 0; i < 600'000; ++i) {
    Add(table, "key" + std::to_string(i), 1, 1);
    if (i % 20'000 == 0) longest = std::max(longest, table.LongestRun());
  }
  EXPECT_LE(table.size(), 1u << 16);
  // In a half-full table with keys at random places, this is about 30.
  EXPECT_LT(longest, 100u);
}

TEST(KeyTableTest, LongKeysCountAsWhatTheyTake) {
  KeyTable table(100'000, 5);
  for (int i = 0; i < 1000; ++i) Add(table, std::string(1000, 'k') + std::to_string(i), 1, 1);
  EXPECT_LE(table.bytes(), 100'000u);
  EXPECT_LT(table.size(), 100u);
  EXPECT_GT(table.size(), 80u);
}

// The table grows in small steps, for the keys that it has and not for those that it may hold.
TEST(KeyTableTest, SlotsFollowTheKeys) {
  KeyTable table(size_t{1} << 40, 5);
  EXPECT_EQ(table.Slots(), 0u);
  std::map<std::string, KeyState*> held;
  for (int i = 0; i < 100'000; ++i) {
    const std::string key = std::to_string(i);
    held[key] = Add(table, key, 1, 1);
  }
  EXPECT_LE(table.Slots(), 10u * table.size());
  for (const auto& [key, state] : held) ASSERT_EQ(table.Find(key, table.Hash(key)), state);
}

}  // namespace
}  // namespace cairn::mvcc::key_table_test
