#include "src/store/mvcc/watch/point_slab.h"

#include <gtest/gtest.h>

#include <map>
#include <set>
#include <string>

#include "src/base/random.h"

namespace cairn::mvcc::point_slab_test {
namespace {

TEST(PointSlabTest, KeysOfEverySizeStayWhatTheyAre) {
  PointSlab slab;
  std::map<uint32_t, std::string> twin;
  Random random(3);
  for (size_t size = 0; size <= 340; ++size) {
    for (int i = 0; i < 3; ++i) {
      std::string key(size, '\0');
      for (char& c : key) c = static_cast<char>(random.Below(256));
      EXPECT_TRUE(twin.emplace(slab.Add(key), key).second) << "a number is in use only once";
    }
  }
  EXPECT_EQ(slab.size(), twin.size());
  for (const auto& [point, key] : twin) {
    ASSERT_LT(point, 1u << 31);
    ASSERT_EQ(slab.key(point), key);
    EXPECT_EQ(slab[point].heads[0], kNone);
    EXPECT_EQ(slab[point].heads[1], kNone);
    EXPECT_EQ(slab[point].noted, 0u);
  }
}

TEST(PointSlabTest, WhatIsRemovedMakesRoomForKeysOfAboutItsSize) {
  PointSlab slab;
  Random random(4);
  std::map<uint32_t, std::string> twin;
  std::set<uint32_t> numbers;
  constexpr size_t kSizes[] = {0, 8, 9, 16, 17, 100, 304, 305, 5000};
  for (int step = 0; step < 20'000; ++step) {
    if (twin.size() < 500 || random.Below(2) == 0) {
      const std::string key(kSizes[random.Below(std::size(kSizes))],
                            static_cast<char>('a' + random.Below(26)));
      const uint32_t point = slab.Add(key);
      slab[point].heads[1] = static_cast<uint32_t>(step);
      slab[point].noted = 1;
      ASSERT_TRUE(twin.emplace(point, key).second);
      numbers.insert(point);
    } else {
      auto victim = twin.lower_bound(static_cast<uint32_t>(random.Below(uint64_t{1} << 31)));
      if (victim == twin.end()) victim = twin.begin();
      ASSERT_EQ(slab.key(victim->first), victim->second);
      slab.Remove(victim->first);
      twin.erase(victim);
    }
    ASSERT_EQ(slab.size(), twin.size());
  }
  for (const auto& [point, key] : twin) EXPECT_EQ(slab.key(point), key);
  EXPECT_LT(numbers.size(), 3'000u) << "numbers, and with them memory, are used again";
}

}  // namespace
}  // namespace cairn::mvcc::point_slab_test
