#include "src/store/lease/held_keys.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <set>
#include <string>
#include <vector>

#include "src/base/random.h"

namespace cairn::lease::held_keys_test {
namespace {

using ::testing::ElementsAre;
using Place = HeldKeys::Place;

std::vector<std::string> All(const HeldKeys& keys, std::optional<std::string_view> after = {},
                             size_t max = SIZE_MAX) {
  std::vector<std::string> all;
  keys.Visit(after, [&](std::string_view key, Place) {
    all.emplace_back(key);
    return all.size() < max;
  });
  return all;
}

TEST(HeldKeysTest, TheFirstAndShortOnesLieTogether) {
  HeldKeys keys;
  EXPECT_TRUE(keys.empty());
  EXPECT_EQ(keys.Add("b"), Place::kPacked);
  EXPECT_EQ(keys.Add("a"), Place::kPacked);
  EXPECT_EQ(keys.Add("a"), Place::kNone);
  EXPECT_EQ(keys.packed(),
            "\x01"
            "a"
            "\x01"
            "b");
  const std::string most(HeldKeys::kPackedBytes - 5, 'm');
  EXPECT_EQ(keys.Add(most + "m"), Place::kApart);
  EXPECT_EQ(keys.Add(most), Place::kPacked);
  EXPECT_EQ(keys.Add("c"), Place::kApart) << "no byte is left";
  EXPECT_EQ(keys.Add("c"), Place::kNone);
  EXPECT_EQ(keys.size(), 5u);
  EXPECT_EQ(keys.AboutSize(), 3u);
  EXPECT_THAT(All(keys), ElementsAre("a", "b", "c", most, most + "m"));
  EXPECT_THAT(All(keys, "b", 2), ElementsAre("c", most));
  EXPECT_EQ(keys.Erase("b"), Place::kPacked);
  EXPECT_EQ(keys.Erase("b"), Place::kNone);
  EXPECT_EQ(keys.Add("d"), Place::kPacked) << "there is room again";
  EXPECT_EQ(keys.Erase("c"), Place::kApart);
  EXPECT_EQ(keys.Erase(most + "m"), Place::kApart);
  for (const std::string& key : {std::string("a"), std::string("d"), most}) {
    EXPECT_FALSE(keys.empty());
    EXPECT_EQ(keys.Erase(key), Place::kPacked);
  }
  EXPECT_TRUE(keys.empty());
  EXPECT_EQ(keys.packed(), "");
}

TEST(HeldKeysTest, BytesThatAreNoPackedKeysAreRefused) {
  const std::string too_many(HeldKeys::kPackedBytes + 1, '\x01');
  for (const std::string_view bytes : {std::string_view("\x02"
                                                        "a"),
                                       std::string_view("\0", 1), std::string_view("\x01"),
                                       std::string_view("\x01"
                                                        "b"
                                                        "\x01"
                                                        "a"),
                                       std::string_view("\x01"
                                                        "a"
                                                        "\x01"
                                                        "a"),
                                       std::string_view(too_many)}) {
    HeldKeys keys;
    EXPECT_FALSE(keys.SetPacked(bytes)) << bytes;
    EXPECT_TRUE(keys.empty());
  }
}

TEST(HeldKeysTest, AreASetInOrderAndComeBackFromTheirRecords) {
  Random random(3);
  for (int round = 0; round < 50; ++round) {
    HeldKeys keys;
    std::set<std::string> twin, apart;
    for (int step = 0; step < 200; ++step) {
      const std::string key =
          std::string(random.Below(4) * 13, 'p') + std::to_string(random.Below(30));
      if (random.Chance(0.5)) {
        const Place place = keys.Add(key);
        EXPECT_EQ(place != Place::kNone, twin.insert(key).second);
        if (place == Place::kApart) apart.insert(key);
      } else {
        const Place place = keys.Erase(key);
        EXPECT_EQ(place != Place::kNone, twin.erase(key) == 1);
        EXPECT_EQ(place == Place::kApart, apart.erase(key) == 1);
      }
      ASSERT_LE(keys.packed().size(), HeldKeys::kPackedBytes);
      ASSERT_EQ(keys.size(), twin.size());
      ASSERT_EQ(keys.empty(), twin.empty());
    }
    EXPECT_EQ(All(keys), std::vector<std::string>(twin.begin(), twin.end()));
    HeldKeys back;
    EXPECT_TRUE(back.SetPacked(keys.packed()));
    for (const std::string& key : apart) back.AddApart(key);
    EXPECT_EQ(All(back), All(keys));
    EXPECT_EQ(back.packed(), keys.packed());
    while (!twin.empty()) {
      const size_t n = random.Between(1, 5);
      for (size_t i = 0; i < n && !twin.empty(); ++i) twin.erase(twin.begin());
      back.EraseFirst(n);
      ASSERT_EQ(All(back), std::vector<std::string>(twin.begin(), twin.end()));
    }
    EXPECT_TRUE(back.empty());
  }
}

TEST(HeldKeysTest, AreVisitedFromBehindAKey) {
  Random random(4);
  for (int round = 0; round < 50; ++round) {
    HeldKeys keys;
    std::set<std::string> twin;
    for (int i = 0; i < 20; ++i) {
      const std::string key =
          std::string(random.Below(4) * 13, 'p') + std::to_string(random.Below(30));
      keys.Add(key);
      twin.insert(key);
    }
    for (const std::string& after : {std::string("ppp"), std::string("2"), std::string("zz")}) {
      EXPECT_EQ(All(keys, after), std::vector<std::string>(twin.upper_bound(after), twin.end()));
    }
    for (const std::string& from :
         {std::string(), std::string("ppp"), *twin.rbegin(), std::string("zz")}) {
      const auto first = twin.lower_bound(from);
      EXPECT_EQ(keys.First(from), first == twin.end() ? std::nullopt : std::optional(*first));
    }
  }
}

}  // namespace
}  // namespace cairn::lease::held_keys_test
