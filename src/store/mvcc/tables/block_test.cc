#include "src/store/mvcc/tables/block.h"

#include <gtest/gtest.h>

#include <set>

#include "src/base/random.h"
#include "src/store/mvcc/tables/filter.h"

namespace cairn::mvcc::tables::block_test {
namespace {

std::string RandomKey(Random& random) {
  std::string key(random.Below(2) * 70, 'p');
  for (uint64_t n = random.Below(6); n > 0; --n) key += "\x00\x01\x7f\x80\xff"[random.Below(5)];
  return key;
}

TEST(BlockTest, ASeekFindsWhatASetFinds) {
  Random random(1);
  std::set<std::string> keys = {""};
  while (keys.size() < 300) keys.insert(RandomKey(random));
  BlockBuilder builder(4);
  for (const std::string& key : keys) builder.Add(key, EntryKind::kValue, key + "!");
  BlockCursor cursor;
  cursor.Reset(builder.Finish());
  for (int i = 0; i < 2000; ++i) {
    const std::string target = RandomKey(random);
    auto wanted = keys.lower_bound(target);
    cursor.Seek(target);
    for (int step = 0; step < 6 && wanted != keys.end(); ++step, ++wanted, cursor.Next()) {
      ASSERT_TRUE(cursor.Valid());
      ASSERT_EQ(cursor.key(), *wanted);
      ASSERT_EQ(cursor.value(), *wanted + "!");
    }
    ASSERT_EQ(cursor.Valid(), wanted != keys.end());
  }
  EXPECT_FALSE(cursor.damaged());
}

TEST(FilterTest, ItKnowsItsKeysAndFewOthers) {
  Random random(1);
  std::vector<uint64_t> hashes(20'000);
  for (uint64_t& hash : hashes) hash = random.Next();
  const std::string filter = BuildFilter(hashes);
  int others = 0;
  for (const uint64_t hash : hashes) {
    ASSERT_TRUE(MayContain(filter, hash));
    others += MayContain(filter, random.Next()) ? 1 : 0;
  }
  EXPECT_LT(others, 300);
}

}  // namespace
}  // namespace cairn::mvcc::tables::block_test
