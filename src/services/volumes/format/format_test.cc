#include <gtest/gtest.h>

#include <array>
#include <string>

#include "src/base/random.h"
#include "src/services/volumes/format/messages.h"

namespace cairn::volumes::format_test {
namespace {

using namespace std::string_literals;

std::string Scribbled(std::string block, Random& random) {
  for (uint64_t n = random.Below(5); n > 0; --n) {
    const size_t at = random.Chance(0.5) ? random.Below(60) : kBlockBytes - 1 - random.Below(60);
    random.Fill(std::span(block).subspan(at, std::min(random.Between(1, 20), kBlockBytes - at)));
  }
  return block;
}

std::string Patched(std::string block, std::string_view patch) {
  EXPECT_TRUE(IsPatch(patch));
  ApplyPatch(patch, BlockSpan(block));
  return block;
}

TEST(Patch, JoinedOnesDoWhatEachDidInTurn) {
  Random random(1);
  for (int round = 0; round < 100; ++round) {
    const std::string image = Scribbled(std::string(kBlockBytes, 'x'), random);
    std::string block = image, all, patch;
    for (int step = 0; step < 8; ++step) {
      const std::string next = Scribbled(block, random);
      MakePatch(block, next, &patch);
      ASSERT_EQ(Patched(block, patch), next);
      JoinPatches(std::exchange(all, {}), patch, &all);
      ASSERT_EQ(Patched(image, all), next);
      block = next;
    }
    EXPECT_LT(all.size(), 400u);  // ranges replace each other
  }
}

TEST(Patch, BridgesOnlyGapsThatCostMore) {
  const std::string zeros(kBlockBytes, '\0');
  std::string block = zeros, patch;
  block[1] = block[6] = block[12] = 'a';
  MakePatch(zeros, block, &patch);
  EXPECT_EQ(patch, "\1\0\6\0a\0\0\0\0a\14\0\1\0a"s);
}

TEST(Patch, RefusesBadRanges) {
  EXPECT_TRUE(IsPatch("\xff\x0f\1\0a"s));
  for (const std::string& bad :
       {"\0\0\1"s, "\0\0\0\0"s, "\0\0\2\0a"s, "\xff\x0f\2\0ab"s, "\1\0\2\0ab\2\0\1\0c"s}) {
    EXPECT_FALSE(IsPatch(bad)) << testing::PrintToString(bad);
  }
}

TEST(Change, FailsOnOtherBytesOrInAnotherPlace) {
  std::string before(kBlockBytes, 'a'), after = before, patch;
  after[9] = 'b';
  EXPECT_EQ(ChangeOf(3, "", after, &patch).form, Block::Form::kWhole);
  EXPECT_EQ(ChangeOf(3, std::string(kBlockBytes, 'c'), after, &patch).form, Block::Form::kWhole);
  Block change = ChangeOf(3, before, after, &patch);
  EXPECT_TRUE(ApplyChange(change, BlockSpan(before)));
  before[0] = 'z';
  EXPECT_FALSE(ApplyChange(change, BlockSpan(before)));
  change.index = 4;
  EXPECT_FALSE(ApplyChange(change, BlockSpan(after)));
}

// Programs keep their library for years, so these bytes must not change.
TEST(Messages, HaveTheDocumentedBytes) {
  const std::string patch = "\1\0\1\0a"s;
  const Request request{7, 2, Write{5, {3, 4}, 1, true, 100, {{0, Block::Form::kPatch, 9, patch}}}};
  std::string bytes;
  Encode(request, &bytes);
  EXPECT_EQ(bytes,
            "\x08\2\x10\2\x40\7\x18\3\x20\4\x60\5\x68\1\x70\1\x28\x64"
            "\x7a\x0f\0\1\x09\0\0\0\0\0\0\0"s +
                patch);
  Request decoded;
  ASSERT_TRUE(Decode(bytes, &decoded));
  EXPECT_EQ(decoded, request);
  AppendBlock({0, Block::Form::kDrop}, &bytes);
  EXPECT_FALSE(Decode(bytes, &decoded)) << "the numbers of blocks must rise";
  EXPECT_EQ(BlockChecksum(1, std::string(kBlockBytes, '\0')) ^ 1, 0x93d76fe148c689bau);
}

}  // namespace
}  // namespace cairn::volumes::format_test
