#include "src/store/auth/intervals.h"

#include <gtest/gtest.h>

#include <algorithm>
#include <optional>
#include <string>
#include <vector>

#include "src/base/random.h"
#include "src/store/auth/ranges_harness.h"

namespace cairn::auth::intervals_test {
namespace {

const std::string kOpen(1, '\0');

bool Contain(const std::vector<mvcc::KeyRange>& ranges, mvcc::KeyRange asked) {
  return Intervals(ranges).Contain(asked);
}

TEST(IntervalsTest, ARangeIsWithinItsNeighboursTogether) {
  EXPECT_TRUE(Contain({{"b", "c"}, {"a", "b"}}, {"a", "c"}));
  EXPECT_TRUE(Contain({{"a", "c"}, {"b", "d"}}, {"a", "d"}));
  EXPECT_FALSE(Contain({{"a", "b"}, {"c", "d"}}, {"a", "d"}));
  EXPECT_FALSE(Contain({{"a", "b"}}, {"b", ""}));
  EXPECT_TRUE(Contain({{"a", ""}}, {"a", ""}));
  EXPECT_TRUE(Contain({{"a", ""}}, {"a", "a" + kOpen}));
  EXPECT_FALSE(Contain({{"a", ""}}, {"a", "aa"}));
}

TEST(IntervalsTest, OnlyAnOpenRangeHoldsAnOpenRange) {
  EXPECT_TRUE(Contain({{"a", kOpen}}, {"a", kOpen}));
  EXPECT_TRUE(Contain({{"a", kOpen}, {"b", "c"}}, {"z", "zz"}));
  EXPECT_TRUE(Contain({{"b", kOpen}, {"a", "b"}}, {"a", kOpen}));
  EXPECT_FALSE(Contain({{"a", "\xff\xff\xff"}}, {"a", kOpen}));
  EXPECT_TRUE(Contain({{kOpen, kOpen}}, {kOpen, kOpen}));
  EXPECT_FALSE(Contain({}, {"a", ""}));
  EXPECT_FALSE(Contain({{"b", "a"}}, {"b", ""})) << "the range is empty";
}

TEST(IntervalsTest, AreAsAPlainList) {
  Random random(1);
  for (int round = 0; round < 2000; ++round) {
    std::vector<PlainRange> list(random.Below(5));
    for (PlainRange& range : list) range = PlainRange::Any(random);
    const Intervals intervals(std::vector<mvcc::KeyRange>(list.begin(), list.end()));
    for (int i = 0; i < 10; ++i) {
      const PlainRange asked = PlainRange::Any(random);
      ASSERT_EQ(intervals.Contain(asked), ListContains(list, asked))
          << ::testing::PrintToString(asked.key) << " to " << ::testing::PrintToString(asked.end);
    }
    // Any set of keys.
    std::vector<std::string> keys;
    for (uint64_t left = random.Below(6); left > 0; --left) keys.push_back(PlainKey(random));
    std::ranges::sort(keys);
    size_t asked = 0;
    const auto first = [&](std::string_view from) -> std::optional<std::string> {
      ++asked;
      const auto at = std::ranges::lower_bound(keys, from);
      return at == keys.end() ? std::nullopt : std::optional(*at);
    };
    const bool all = std::ranges::all_of(keys, [&](const std::string& key) {
      return ListContains(list, {key, ""});
    });
    ASSERT_EQ(intervals.ContainAll(first), all);
    ASSERT_LE(asked, list.size() + 1) << "one question an interval";
  }
}

}  // namespace
}  // namespace cairn::auth::intervals_test
