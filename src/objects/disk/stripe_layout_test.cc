#include "src/objects/stripe_layout.h"

#include <gtest/gtest.h>

#include "src/base/hex.h"
#include "src/base/random.h"
#include "src/objects/disk/blocks.h"
#include "src/objects/disk/fragment_blocks.h"

namespace cairn::objects::stripe_layout_test {

using Ranges = Layout::Ranges;

Ranges SomeBlocks(Random& random, uint64_t longest) {
  Ranges ranges;
  for (uint32_t at = 0; at < kExtentBlocks;) {
    const auto end =
        std::min(kExtentBlocks, at + static_cast<uint32_t>(random.Between(1, longest)));
    if (random.Chance(0.5)) AppendRange({at, end}, &ranges);
    at = end;
  }
  return ranges;
}

TEST(StripeLayout, ACoverComesBackAndFitsIntoItsBlock) {
  EXPECT_EQ(EncodeCover(Ranges{{1, 3}, {300, 16384}}), FromHex("010003002c010040").value());
  Random random(1);
  for (const uint64_t longest : {1, 10, 16, 20, 3000}) {
    const Ranges covered = SomeBlocks(random, longest);
    const Fragment parity{{4, 2}, 5, true};
    const SharedBytes block = MakeCoverBlock({1, 2}, parity, EncodeCover(covered));
    EXPECT_TRUE(VerifyStoredBlocks({{1, 2}, parity.bits() + 7}, 0, block.view()));
    EXPECT_FALSE(VerifyStoredBlocks({{1, 2}, Fragment{{4, 2}, 5}.bits() + 7}, 0, block.view()));
    EXPECT_EQ(DecodeCover(CoverIn(block.view())), covered);
  }
  for (const char* bad : {"", "010003", "03000300", "00000140", "0500090001000300"})
    EXPECT_FALSE(DecodeCover(FromHex(bad).value())) << bad;
}

TEST(StripeLayout, OnlyParityIsPacked) {
  EXPECT_EQ(Fragment::Of(0x4a400001), (Fragment{{4, 2}, 4, true}));
  EXPECT_FALSE(IsFragment(0x4a300001));
  EXPECT_FALSE(IsFragment(0x08000001));
}

TEST(StripeLayout, APlainStripeKeepsWholeColumns) {
  Random random(2);
  for (const Scheme scheme : {Scheme(), Scheme{4, 2}, Scheme{6, 3}}) {
    const Ranges live = SomeBlocks(random, 100);
    for (uint32_t index = 0; index < scheme.width(); ++index)
      EXPECT_EQ(Layout(scheme).KeptBlocks(index, live), ColumnsOf(scheme, live));
  }
}

TEST(StripeLayout, APackedColumnHasTheNextCoveredBlockOfEachFragment) {
  // Fragment 0 has the blocks 0-63 and 128-191, and fragment 1 those between.
  const Layout layout({2, 1}, Ranges{{10, 12}, {63, 65}, {130, 133}});
  EXPECT_EQ(layout.Length(0), 6u);
  EXPECT_EQ(layout.Length(1), 1u);
  EXPECT_EQ(layout.BlocksAt(0, Ranges{{1, 5}}), (Ranges{{11, 12}, {63, 64}, {66, 68}}));
  EXPECT_EQ(layout.ColumnsAt(0, Ranges{{0, 11}, {67, 99}}), (Ranges{{0, 1}, {4, 6}}));
  const Ranges live{{64, 65}, {132, 133}};
  EXPECT_EQ(layout.KeptBlocks(0, live), (Ranges{{10, 11}, {68, 69}}));
  EXPECT_EQ(layout.KeptBlocks(1, live), (Ranges{{0, 1}}));
  EXPECT_EQ(layout.KeptBlocks(2, live), (Ranges{{0, 2}, {6, 7}}));
  EXPECT_EQ(layout.Room(live), 6u);
  EXPECT_EQ(layout.KeptBlocks(1, Ranges{{70, 71}}), (Ranges{{6, 7}})) << "live, but not covered";
}

}  // namespace cairn::objects::stripe_layout_test
