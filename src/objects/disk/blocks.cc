#include "src/objects/disk/blocks.h"

#include <algorithm>
#include <array>
#include <cstring>

#include "src/base/check.h"
#include "src/base/checksum.h"
#include "src/env/bulk_file.h"
#include "src/objects/disk/block_checksum.h"

namespace cairn::objects {
namespace {

static_assert(kBlockBytes % env::kDirectAlignment == 0);
static_assert(kBlockBytes - kBlockDataBytes == sizeof(uint64_t));

// Calls `visit` with the position and size of each run of data in the blocks.
template <class Visit>
void ForEachDataRun(size_t blocks_bytes, size_t offset, size_t length, Visit visit) {
  CHECK_LE(offset + length, blocks_bytes / kBlockBytes * kBlockDataBytes);
  for (const size_t end = offset + length; offset < end;) {
    const size_t within = offset % kBlockDataBytes;
    const size_t size = std::min(end - offset, kBlockDataBytes - within);
    visit(offset / kBlockDataBytes * kBlockBytes + within, size);
    offset += size;
  }
}

}  // namespace

uint64_t SeedOfBlock(ExtentId extent, uint32_t block) {
  const std::array words{extent.number, extent.random};
  return Checksum({reinterpret_cast<const char*>(words.data()), sizeof words}) + block;
}

BlockBuffer AllocateBlocks(uint32_t count) {
  const size_t size = size_t{count} * kBlockBytes;
  const auto [memory, bytes] = BytesArena(0).Allocate(size + env::kDirectAlignment - 1);
  const size_t skip = -reinterpret_cast<uintptr_t>(memory) % env::kDirectAlignment;
  return {{memory + skip, size}, bytes.Slice(skip, size)};
}

void FillBlocks(std::span<char> blocks, size_t offset, std::string_view data) {
  ForEachDataRun(blocks.size(), offset, data.size(), [&](size_t at, size_t size) {
    std::memcpy(&blocks[at], data.data(), size);
    data.remove_prefix(size);
  });
}

void PadBlock(std::span<char> blocks, size_t offset) {
  ForEachDataRun(blocks.size(), offset, BlocksFor(offset) * kBlockDataBytes - offset,
                 [&](size_t at, size_t size) { std::memset(&blocks[at], 0, size); });
}

void StampBlocks(ExtentId extent, uint32_t first, std::span<char> blocks) {
  CHECK_EQ(blocks.size() % kBlockBytes, 0u);
  uint64_t seed = SeedOfBlock(extent, first);
  for (size_t at = 0; at < blocks.size(); at += kBlockBytes) {
    const uint64_t checksum = ChecksumOfBlock({&blocks[at], kBlockDataBytes}, seed++);
    std::memcpy(&blocks[at + kBlockDataBytes], &checksum, sizeof checksum);
  }
}

bool VerifyBlocks(ExtentId extent, uint32_t first, std::string_view blocks) {
  if (blocks.size() % kBlockBytes != 0) return false;
  uint64_t seed = SeedOfBlock(extent, first);
  for (size_t at = 0; at < blocks.size(); at += kBlockBytes) {
    uint64_t checksum = 0;
    std::memcpy(&checksum, &blocks[at + kBlockDataBytes], sizeof checksum);
    if (checksum != ChecksumOfBlock(blocks.substr(at, kBlockDataBytes), seed++)) return false;
  }
  return true;
}

void SliceBlocks(const SharedBytes& blocks, size_t offset, size_t length,
                 std::vector<SharedBytes>* pieces) {
  ForEachDataRun(blocks.size(), offset, length,
                 [&](size_t at, size_t size) { pieces->push_back(blocks.Slice(at, size)); });
}

}  // namespace cairn::objects
