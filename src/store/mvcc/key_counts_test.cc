#include "src/store/mvcc/key_counts.h"

#include <gtest/gtest.h>

#include <set>
#include <string>

#include "src/base/random.h"

namespace cairn::mvcc::key_counts_test {
namespace {

std::string Show(const std::optional<KeyCounts::Known>& known) {
  if (!known.has_value()) return "none";
  return "[" + known->from + "," + known->to + ")=" + std::to_string(known->keys);
}

TEST(KeyCountsTest, NothingIsKnownAtFirst) {
  KeyCounts counts(10);
  counts.Add("a", 1);
  EXPECT_EQ(Show(counts.Find("", "")), "none");
  EXPECT_EQ(Show(counts.Find("a", "b")), "none");
  EXPECT_EQ(counts.NextToLearn("b", "d", 100), "b");
}

TEST(KeyCountsTest, WhatIsLearnedIsKeptUpToDate) {
  KeyCounts counts(10);
  counts.Learn("b", "d", 7);
  EXPECT_EQ(Show(counts.Find("", "")), "[b,d)=7");
  EXPECT_EQ(Show(counts.Find("b", "d")), "[b,d)=7");
  EXPECT_EQ(Show(counts.Find("c", "")), "none");
  EXPECT_EQ(Show(counts.Find("b", "c")), "none");
  counts.Add("b", 1);
  counts.Add("c", 1);
  counts.Add("d", 1);
  counts.Add("a", 1);
  EXPECT_EQ(Show(counts.Find("a", "z")), "[b,d)=9");
  EXPECT_EQ(counts.NextToLearn("b", "d", 100), std::nullopt);
  EXPECT_EQ(counts.NextToLearn("b", "e", 100), "d");
  counts.Learn("d", "f", 8);
  EXPECT_EQ(Show(counts.Find("b", "f")), "[b,f)=17");
  EXPECT_EQ(Show(counts.Find("c", "f")), "[d,f)=8");
  counts.Learn("f", "", 3);
  EXPECT_EQ(Show(counts.Find("a", "")), "[b,)=20");
}

TEST(KeyCountsTest, APieceThatHasGrownIsCutFromItsBeginning) {
  KeyCounts counts(10);
  counts.Learn("b", "d", 10);
  for (int i = 0; i < 31; ++i) counts.Add("c" + std::to_string(i), 1);
  EXPECT_EQ(counts.NextToLearn("c", "d", 100), "b");
  counts.Learn("b", "c2", 15);
  EXPECT_EQ(Show(counts.Find("b", "c2")), "[b,c2)=15");
  EXPECT_EQ(Show(counts.Find("c2", "d")), "[c2,d)=26") << "the rest, without a walk";
}

TEST(KeyCountsTest, EmptyPiecesGo) {
  KeyCounts counts(4);
  counts.Learn("a", "b", 3);
  counts.Learn("b", "c", 3);
  counts.Learn("c", "d", 3);
  const size_t pieces = counts.pieces();
  for (int i = 0; i < 3; ++i) counts.Add("bb", -1);
  EXPECT_EQ(counts.pieces(), pieces - 1);
  EXPECT_EQ(Show(counts.Find("a", "d")), "[a,d)=6");
}

class KeyCountsTwin : public ::testing::TestWithParam<uint64_t> {};

// Compares the counts with a plain set of keys.
TEST_P(KeyCountsTwin, CountsAreExact) {
  Random random(GetParam());
  KeyCounts counts(4);
  std::set<std::string> keys;
  const auto key = [&] { return std::to_string(100 + random.Below(900)); };
  const auto count = [&](const std::string& from, const std::string& to) {
    const auto end = to.empty() ? keys.end() : keys.lower_bound(to);
    return std::distance(keys.lower_bound(from), end);
  };
  int known = 0;
  for (int i = 0; i < 5000; ++i) {
    const std::string k = key();
    if (random.Chance(random.Chance(0.5) ? 0.7 : 0.3)) {
      if (keys.insert(k).second) counts.Add(k, 1);
    } else if (keys.erase(k) > 0) {
      counts.Add(k, -1);
    }
    std::string from = key(), to = random.Chance(0.2) ? "" : key();
    if (!to.empty() && to <= from) continue;
    if (const auto found = counts.Find(from, to); found.has_value()) {
      ++known;
      ASSERT_GE(found->from, from);
      ASSERT_TRUE(to.empty() || (!found->to.empty() && found->to <= to));
      ASSERT_EQ(found->keys, count(found->from, found->to));
    }
    if (!random.Chance(0.05)) continue;
    for (int steps = 0; steps < 20; ++steps) {
      const auto at = counts.NextToLearn(from, to, std::ssize(keys));
      if (!at.has_value()) break;
      auto end = keys.lower_bound(*at);
      for (uint64_t n = random.Between(1, 4); n > 0 && end != keys.end(); --n) ++end;
      const bool last = end == keys.end() || (!to.empty() && *end >= to);
      const std::string piece_to = last ? to : *end;
      counts.Learn(*at, piece_to, count(*at, piece_to));
      if (last) break;
      from = piece_to;
    }
  }
  EXPECT_GT(known, 300);
  EXPECT_GT(counts.pieces(), 5u);
}
INSTANTIATE_TEST_SUITE_P(Seeds, KeyCountsTwin, ::testing::Range<uint64_t>(1, 9));

}  // namespace
}  // namespace cairn::mvcc::key_counts_test
