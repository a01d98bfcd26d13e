#include "src/services/mount/client/offsets.h"

#include <gtest/gtest.h>

#include <set>

#include "src/base/random.h"

namespace cairn::mount::offsets_test {

using Names = std::set<std::string>;

// As a mount that has never seen the offset.
std::optional<std::string> Search(const Names& names, uint64_t offset) {
  PlaceSearch search(offset);
  for (const std::string& name : names)
    if (!search.Visit(name)) break;
  return search.Result();
}

TEST(Offsets, TheEncodingStays) {
  EXPECT_EQ(PlaceBetween("report-20.pdf", "report-21.pdf"), "report-21");
  EXPECT_EQ(PlaceBetween("a", "a.txt"), "a.");
  EXPECT_EQ(OffsetOf("b"), 0x6d06800538d394a0U);
  EXPECT_EQ(OffsetOf("report-21"), 0x7a174d014db397a9U);
}

TEST(Offsets, APlacePartsItsTwoNames) {
  Random random(1);
  Names names;
  while (names.size() < 2000) {
    std::string name(random.Chance(0.2) ? kMaxNameBytes - 8 : 0, 'x');
    for (uint64_t left = random.Between(1, 8); left > 0; --left)
      name += "\1ab\xff"[random.Below(4)];
    names.insert(name);
  }
  std::set<uint64_t> offsets;
  for (auto name = names.begin(), next = std::next(name); next != names.end(); name = next++) {
    const std::string place(PlaceBetween(*name, *next));
    const uint64_t offset = OffsetOf(place);
    ASSERT_TRUE(offset > kEndOffset && offset <= INT64_MAX && offsets.insert(offset).second);
    ASSERT_EQ(names.upper_bound(JustBefore(place)), next);
    Stems stems;
    stems.Add(kRootIno, place);
    ASSERT_EQ(stems.Find(kRootIno, offset), place);
    if (offsets.size() % 100 == 0) {
      ASSERT_EQ(Search(names, offset), place);
    }
  }
}

TEST(Offsets, AnyNameWithTheStemTellsThePlace) {
  const uint64_t offset = OffsetOf("report-21");
  EXPECT_EQ(Search({"a", "report-21.pdf", "z"}, offset), "report-21");
  EXPECT_EQ(Search({"a", "report-03.pdf", "z"}, offset), "report-21");
  EXPECT_EQ(Search({"a", "reports", "z"}, offset), "report-21");
  EXPECT_EQ(Search({"a", "z"}, offset), "") << "it must not skip z";
}

TEST(Offsets, A32BitProgramFindsItsPlace) {
  const auto cut = static_cast<int32_t>(OffsetOf("report-21"));
  ASSERT_GT(cut, 2);
  EXPECT_EQ(Search({"report-20.pdf", "report-21.pdf"}, static_cast<uint64_t>(cut)), "report-21");
}

TEST(Offsets, OtherNumbersHaveNoPlace) {
  for (const uint64_t number : {uint64_t{3}, uint64_t{1} << 40, uint64_t{INT64_MAX}})
    EXPECT_EQ(Search({"a", "report-21.pdf"}, number), std::nullopt);
}

TEST(Offsets, OnlyRecentStemsAreKept) {
  RecentStems recent(2);
  for (const char* place : {"one-123", "two-123", "three-123", "four-123", "five-123"}) {
    Stems stems;
    stems.Add(kRootIno, place);
    recent.Add(stems);
  }
  EXPECT_EQ(recent.Find(kRootIno, OffsetOf("one-123")), std::nullopt);
  EXPECT_EQ(recent.Find(kRootIno, OffsetOf("four-124")), "four-124");
  EXPECT_EQ(recent.Find(Ino(2), OffsetOf("four-124")), std::nullopt);
  EXPECT_EQ(recent.Find(Ino(2), OffsetOf("abc")), "abc") << "it has no stem";
}

TEST(Offsets, OfTwoStemsWithTheSameBitsTheNewerCounts) {
  const std::string older = "302793.jpg", newer = "647914.jpg";
  ASSERT_EQ(OffsetOf(older) >> 24, OffsetOf(newer) >> 24);
  RecentStems recent(9);
  for (const std::string& place : {older, newer}) {
    Stems stems;
    stems.Add(kRootIno, place);
    recent.Add(stems);
  }
  EXPECT_EQ(recent.Find(kRootIno, OffsetOf(newer)), newer);
}

}  // namespace cairn::mount::offsets_test
