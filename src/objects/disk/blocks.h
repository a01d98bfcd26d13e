// Blocks, as they are in memory, on the network and on a disk: kBlockDataBytes of data, and then a
// checksum. It fits only one place in one extent (docs/reference/formats/disk.md#extents).
// Any thread may call these functions.
#pragma once

#include <cstddef>
#include <cstdint>
#include <span>
#include <string_view>
#include <vector>

#include "src/base/bytes.h"
#include "src/objects/extent.h"

namespace cairn::objects {

// A hard disk that seeks once for this many still works at 0.7 of its speed.
inline constexpr uint32_t kLargeStepBlocks = 1024;

// How many blocks hold this much data.
constexpr uint64_t BlocksFor(uint64_t data_bytes) {
  return (data_bytes + kBlockDataBytes - 1) / kBlockDataBytes;
}

// The blocks that hold a part of `slice`.
constexpr BlockRange BlocksOf(const Slice& slice) {
  return {slice.offset / kBlockDataBytes,
          static_cast<uint32_t>(BlocksFor(uint64_t{slice.offset} + slice.length))};
}

// Memory for whole blocks, aligned for direct I/O. Write a byte only before it is shared.
struct BlockBuffer {
  std::span<char> memory;  // not cleared
  SharedBytes bytes;       // owns `memory`
};
BlockBuffer AllocateBlocks(uint32_t count);

// Of its checksum.
uint64_t SeedOfBlock(ExtentId extent, uint32_t block);

// Below, `blocks` are whole blocks. `offset` counts bytes of data from the first of them.

// Copies `data` into the blocks, around the places of the checksums. It must fit.
void FillBlocks(std::span<char> blocks, size_t offset, std::string_view data);
// Clears the rest of the block in which the data ends at `offset`, so that no old memory gets out.
void PadBlock(std::span<char> blocks, size_t offset);
// Writes the checksums for the blocks `first` and following of `extent`. To send shared blocks to
// another extent, stamp a copy: a disk may still be reading them.
void StampBlocks(ExtentId extent, uint32_t first, std::span<char> blocks);
// Whether they are exactly the blocks `first` and following of `extent`.
bool VerifyBlocks(ExtentId extent, uint32_t first, std::string_view blocks);
// Adds `length` bytes of data to `pieces`, without a copy: one piece for each block.
void SliceBlocks(const SharedBytes& blocks, size_t offset, size_t length,
                 std::vector<SharedBytes>* pieces);

}  // namespace cairn::objects
