#include "src/objects/disk/fragment_blocks.h"

#include <gtest/gtest.h>

#include <bit>
#include <string>
#include <vector>

#include "src/base/random.h"
#include "src/objects/disk/blocks.h"
#include "src/objects/disk/reed_solomon.h"

namespace cairn::objects::fragment_blocks_test {

constexpr ExtentId kExtent{5, 77};
constexpr uint32_t kColumn = 70;
using Column = std::map<uint32_t, SharedBytes>;

Column MakeColumn(Scheme scheme, uint32_t filler) {
  Column column;
  for (uint32_t i = 0; i < scheme.data; ++i) {
    const BlockBuffer block = AllocateBlocks(1);
    for (size_t at = 0; at < kBlockDataBytes; ++at)
      block.memory[at] = static_cast<char>(at * (i + 1) + i);
    (i == filler ? MakeFillers : StampBlocks)(kExtent, scheme.BlockAt(i, kColumn), block.memory);
    column[i] = block.bytes;
  }
  for (uint32_t i = scheme.data; i < scheme.width(); ++i)
    column[i] = *ComputeFragment(kExtent, {scheme, i}, kColumn, column);
  return column;
}

TEST(Fragments, TheFormatStays) {
  // As ISA-L's gf_gen_cauchy1_matrix gives them.
  const std::vector<uint32_t> data{0, 1, 2, 3};
  EXPECT_EQ(FactorsFor(4, data), (std::vector<uint8_t>{71, 167, 122, 186}));
  EXPECT_EQ(FactorsFor(5, data), (std::vector<uint8_t>{167, 71, 186, 122}));
  EXPECT_EQ((Fragment{{4, 2}, 5}.bits()), 0x42500000u);
  EXPECT_EQ(MakeColumn({4, 2}, 2)[5].view().substr(kBlockDataBytes),
            "\x7c\xd5\xff\x95\x72\xbb\x0c\xa3");
}

TEST(Fragments, TheBytesAreTheSameWithoutTheLibrary) {
  std::string a(kBlockBytes, '\0'), b = a, quick = a, portable = a;
  Random(1).Fill(a);
  Random(2).Fill(b);
  const std::vector<const char*> inputs{a.data(), b.data()};
  for (int factor = 0; factor < 256; ++factor) {
    const std::vector<uint8_t> factors{static_cast<uint8_t>(factor), 7};
    SumProducts(factors, inputs, quick);
    SumProductsPortably(factors, inputs, portable);
    ASSERT_TRUE(quick == portable) << factor;
  }
}

TEST(Fragments, AnyKGiveAllOthers) {
  for (const Scheme scheme :
       {Scheme{2, 1}, Scheme{2, 2}, Scheme{4, 2}, Scheme{6, 3}, Scheme{12, 4}}) {
    const Column all = MakeColumn(scheme, 1);
    for (uint32_t lost = 0; lost < 1u << scheme.width(); ++lost) {
      if (std::popcount(lost) != static_cast<int>(scheme.parity)) continue;
      Column left = all;
      std::erase_if(left, [&](const auto& one) { return (lost >> one.first & 1) != 0; });
      for (const auto& [index, block] : all) {
        if (left.contains(index)) continue;
        ASSERT_TRUE(ComputeFragment(kExtent, {scheme, index}, kColumn, left)->view() ==
                    block.view());
      }
    }
  }
}

TEST(Fragments, ABlockFitsOnlyItsOwnPlace) {
  const Scheme scheme{4, 2};
  for (const auto& [index, block] : MakeColumn(scheme, 1)) {
    for (uint32_t other = 0; other < scheme.width(); ++other) {
      const CopyId file{kExtent, Fragment{scheme, other}.bits() + 9};
      EXPECT_EQ(VerifyStoredBlocks(file, kColumn, block.view()), other == index);
      EXPECT_FALSE(VerifyStoredBlocks(file, kColumn + 1, block.view()));
      EXPECT_FALSE(VerifyStoredBlocks(file, kColumn, std::string(kBlockBytes, '\0')));
    }
    EXPECT_EQ(VerifyBlocks(kExtent, scheme.BlockAt(index, kColumn), block.view()),
              index < 4 && index != 1);
  }
}

TEST(Fragments, ThoseOfTwoStripesGiveNoWrongBytes) {
  const Scheme scheme{4, 2};
  Column mixed = MakeColumn(scheme, 1);
  mixed[4] = MakeColumn(scheme, 2)[4];
  mixed.erase(0);
  EXPECT_EQ(ComputeFragment(kExtent, {scheme, 0}, kColumn, mixed).status().code(),
            StatusCode::kDataLoss);
}

}  // namespace cairn::objects::fragment_blocks_test
