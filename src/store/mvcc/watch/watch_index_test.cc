#include "src/store/mvcc/watch/watch_index.h"

#include <gtest/gtest.h>

#include <map>
#include <set>
#include <string>

#include "src/base/random.h"

namespace cairn::mvcc::watch_index_test {
namespace {

constexpr std::string_view kFromKey("\0", 1);

struct Range {
  std::string key, end;
  bool Takes(std::string_view k) const {
    if (end.empty()) return k == key;
    return k >= key && (end == kFromKey || k < end);
  }
};

class WatchIndexTest : public ::testing::Test {
 protected:
  uint32_t Add(const Range& range, WatchIndex::List list = WatchIndex::kUpToDate) {
    const uint32_t watch = watches_.Add();
    index_.Add(watch, {range.key, range.end}, list);
    ranges_.emplace(watch, range);
    lists_[watch] = list;
    return watch;
  }
  void Remove(uint32_t watch) {
    index_.Remove(watch, lists_[watch]);
    watches_.Remove(watch);
    ranges_.erase(watch);
    lists_.erase(watch);
  }
  std::multiset<uint32_t> Takers(std::string_view key, WatchIndex::List list) {
    std::multiset<uint32_t> takers;
    index_.Visit(key, [&](uint32_t target) {
      for (uint32_t w = index_.First(target, list); w != kNone; w = watches_[w].after) {
        takers.insert(w);
      }
    });
    return takers;
  }
  std::multiset<uint32_t> Expected(std::string_view key, WatchIndex::List list) {
    std::multiset<uint32_t> takers;
    for (const auto& [watch, range] : ranges_) {
      if (lists_[watch] == list && range.Takes(key)) takers.insert(watch);
    }
    return takers;
  }
  void ExpectAll(std::string_view key) {
    for (const auto list : {WatchIndex::kUpToDate, WatchIndex::kLate}) {
      EXPECT_EQ(Takers(key, list), Expected(key, list)) << "key " << ::testing::PrintToString(key);
    }
  }

  Slab<Watch> watches_;
  WatchIndex index_{watches_, 42};
  std::map<uint32_t, Range> ranges_;
  std::map<uint32_t, WatchIndex::List> lists_;
};

TEST_F(WatchIndexTest, KeysPrefixesAndOpenEnds) {
  for (const Range& range : std::vector<Range>{{"a", ""},
                                               {"a", "b"},      // prefix
                                               {"a\xff", "b"},  // prefix with a carry
                                               {"\xff", std::string(kFromKey)},
                                               {"a", "a\xff"},
                                               {"ab", "ac"},
                                               {"ab", "b"},
                                               {std::string(kFromKey), std::string(kFromKey)},
                                               {"a", std::string("a\0", 2)},
                                               {"a\xfe", "a\xff"},
                                               {std::string("a\0", 2), std::string("a\1", 2)}}) {
    Add(range);
    Add(range, WatchIndex::kLate);
  }
  for (const std::string& key : std::vector<std::string>{"a",
                                                         "b",
                                                         "ab",
                                                         "abc",
                                                         "ac",
                                                         "aa",
                                                         "a\xff",
                                                         "a\xff\xff",
                                                         "\xff",
                                                         "\xff\xff",
                                                         "`",
                                                         std::string("a\0", 2),
                                                         std::string("a\0b", 3),
                                                         std::string("a\1", 2),
                                                         std::string(1, '\0'),
                                                         "a\xfe",
                                                         "a\xfe\xfe",
                                                         "aba",
                                                         "abz",
                                                         "b\xff"}) {
    ExpectAll(key);
  }
}

TEST_F(WatchIndexTest, EmptyRanges) {
  EXPECT_FALSE(WatchIndex::IsEmpty({"a", ""}));
  EXPECT_FALSE(WatchIndex::IsEmpty({"a", "b"}));
  EXPECT_FALSE(WatchIndex::IsEmpty({"a", kFromKey}));
  EXPECT_FALSE(WatchIndex::IsEmpty({kFromKey, kFromKey}));
  EXPECT_TRUE(WatchIndex::IsEmpty({"a", "a"}));
  EXPECT_TRUE(WatchIndex::IsEmpty({"b", "a"}));
}

TEST_F(WatchIndexTest, AgreesWithAListOfAllWatches) {
  Random random(3);
  const auto letters = [&](size_t most) {
    std::string s;
    const size_t n = 1 + random.Below(most);
    constexpr std::string_view kLetters("\0abc\xff", 5);
    for (size_t i = 0; i < n; ++i) s += kLetters[random.Below(kLetters.size())];
    return s;
  };
  for (int step = 0; step < 20'000; ++step) {
    const double grow = step / 4'000 % 2 == 0 ? 0.7 : 0.3;
    if (ranges_.empty() || random.Chance(grow)) {
      Range range{letters(4), ""};
      if (random.Chance(0.6)) {
        do {
          range.end = random.Chance(0.2) ? std::string(kFromKey) : letters(4);
        } while (WatchIndex::IsEmpty({range.key, range.end}));
      }
      Add(range, random.Chance(0.5) ? WatchIndex::kUpToDate : WatchIndex::kLate);
    } else {
      auto it = ranges_.lower_bound(static_cast<uint32_t>(random.Below(2'000)));
      if (it == ranges_.end()) it = ranges_.begin();
      const uint32_t watch = it->first;
      if (random.Chance(0.3)) {
        const auto to =
            lists_[watch] == WatchIndex::kLate ? WatchIndex::kUpToDate : WatchIndex::kLate;
        index_.Move(watch, lists_[watch], to);
        lists_[watch] = to;
      } else {
        Remove(watch);
      }
    }
    if (step % 7 == 0) ExpectAll(letters(5));
    if (HasFailure()) return;
  }
  while (!ranges_.empty()) Remove(ranges_.begin()->first);
  EXPECT_EQ(index_.targets(), 0u);
}

TEST_F(WatchIndexTest, WhileHeldNoTargetIsAnother) {
  const uint32_t key = Add({"k", ""});
  const uint32_t range = Add({"k", "l"});
  const uint32_t key_target = watches_[key].target, range_target = watches_[range].target;
  index_.Hold();
  Remove(key);
  Remove(range);
  const uint32_t other = Add({"x", ""});
  const uint32_t other_range = Add({"x", "y"});
  EXPECT_NE(watches_[other].target, key_target);
  EXPECT_NE(watches_[other_range].target, range_target);
  EXPECT_EQ(index_.First(key_target, WatchIndex::kUpToDate), kNone);
  EXPECT_EQ(index_.First(range_target, WatchIndex::kUpToDate), kNone);
  const uint32_t again = Add({"k", ""});  // added again before Release
  Remove(again);
  const uint32_t last = Add({"k", ""});
  EXPECT_EQ(watches_[last].target, key_target);
  index_.Release();
  EXPECT_EQ(index_.targets(), 3u);
  ExpectAll("k");
  ExpectAll("x");
}

}  // namespace
}  // namespace cairn::mvcc::watch_index_test
