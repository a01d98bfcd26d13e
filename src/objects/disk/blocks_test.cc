#include "src/objects/disk/blocks.h"

#include <gtest/gtest.h>

#include <algorithm>
#include <string>

#include "src/base/checksum.h"
#include "src/base/random.h"
#include "src/base/wire.h"
#include "src/env/bulk_file.h"

namespace cairn::objects::blocks_test {
namespace {

constexpr ExtentId kExtent{7, 0x1234};

TEST(Blocks, DataComesBackFromAnyOffsetAndTheRestOfItsBlockIsClear) {
  Random random(1);
  for (const size_t offset : {0, 1, 4087, 4088, 4089}) {
    for (const size_t length : {1, 4087, 4088, 4089, 9000}) {
      std::string data(length, '\0');
      random.Fill(data);
      const auto count = static_cast<uint32_t>(BlocksFor(offset + length));
      const BlockBuffer buffer = AllocateBlocks(count);
      EXPECT_EQ(reinterpret_cast<uintptr_t>(buffer.bytes.data()) % env::kDirectAlignment, 0u);
      std::fill(buffer.memory.begin(), buffer.memory.end(), 'x');
      FillBlocks(buffer.memory, offset, data);
      PadBlock(buffer.memory, offset + length);
      StampBlocks(kExtent, 3, buffer.memory);
      EXPECT_TRUE(VerifyBlocks(kExtent, 3, buffer.bytes.view()));

      std::vector<SharedBytes> pieces;
      SliceBlocks(buffer.bytes, offset, count * kBlockDataBytes - offset, &pieces);
      std::string back;
      for (const SharedBytes& piece : pieces) back += piece.view();
      data.resize(back.size());
      EXPECT_EQ(back, data);
    }
  }
}

TEST(Blocks, ASliceTouchesTheBlocksOfItsFirstAndLastByte) {
  EXPECT_EQ(BlocksOf({kExtent, 0, 4088}), (BlockRange{0, 1}));
  EXPECT_EQ(BlocksOf({kExtent, 4087, 2}), (BlockRange{0, 2}));
  EXPECT_EQ(BlocksOf({kExtent, 4088, 1}), (BlockRange{1, 2}));
}

TEST(Blocks, TheChecksumIsTheSameOnEveryProcessor) {
  std::string block(kBlockBytes, '\0');
  Random(1).Fill(block);
  StampBlocks(kExtent, 5, block);
  EXPECT_EQ(WireReader(std::string_view(block).substr(kBlockDataBytes)).U64(),
            Checksum(block.substr(0, kBlockDataBytes), SeedOfBlock(kExtent, 5)));
}

TEST(Blocks, AChecksumFitsOnlyItsBytesInTheirPlace) {
  std::string blocks(2 * kBlockBytes, '\0');
  EXPECT_FALSE(VerifyBlocks(kExtent, 0, blocks)) << "a hole";
  StampBlocks(kExtent, 0, blocks);
  EXPECT_TRUE(VerifyBlocks(kExtent, 1, blocks.substr(kBlockBytes)));
  EXPECT_FALSE(VerifyBlocks(kExtent, 1, blocks));
  EXPECT_FALSE(VerifyBlocks({8, kExtent.random}, 0, blocks));
  EXPECT_FALSE(VerifyBlocks({7, 0x1235}, 0, blocks));
  EXPECT_FALSE(VerifyBlocks(kExtent, 0, blocks.substr(0, kBlockBytes + 1)));
  for (const size_t at : {0, 4087, 4088, 8191}) {
    std::string flipped = blocks;
    flipped[at] ^= 1;
    EXPECT_FALSE(VerifyBlocks(kExtent, 0, flipped)) << at;
  }
}

}  // namespace
}  // namespace cairn::objects::blocks_test
