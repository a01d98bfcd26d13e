// When an extent that has lost references is collected, and where its new dead blocks may be.
//
// A collection reads all references of the extent, and it may have tens of thousands. So such an
// extent stays *unswept* until enough of it has died to pay for that, or until the daily sweep.
#pragma once

#include <cstdint>
#include <vector>

#include "proto/cairn/ledger.pb.h"
#include "src/objects/block_ranges.h"

namespace cairn::objects {

// These are part of the log's format.
inline constexpr uint64_t kFewReferences = 64;
inline constexpr uint64_t kLiveBytesForADeadOne = 8;
inline constexpr uint32_t kUnsweptPartBlocks = kExtentBlocks / 64;

inline bool IsUnswept(const pb::ExtentRecord& extent) {
  return extent.removed_bytes() != extent.swept_bytes();
}

inline bool IsWorthCollecting(const pb::ExtentRecord& extent) {
  const uint64_t dead = extent.removed_bytes() - extent.swept_bytes();
  const uint64_t live = uint64_t{extent.live_blocks()} * kBlockDataBytes;
  return dead > 0 &&
         (extent.references() <= kFewReferences || kLiveBytesForADeadOne * dead >= live);
}

inline void NoteRemoval(const pb::Slice& slice, pb::ExtentRecord* extent) {
  const bool all_parts = extent->unswept_parts() == 0 && (extent->waiting() || IsUnswept(*extent));
  extent->set_removed_bytes(extent->removed_bytes() + slice.length());
  if (all_parts) return;
  constexpr uint64_t kPartBytes = uint64_t{kUnsweptPartBlocks} * kBlockDataBytes;
  const uint64_t end = uint64_t{slice.offset()} + slice.length();
  for (uint64_t part = slice.offset() / kPartBytes; part < 64 && part * kPartBytes < end; ++part)
    extent->set_unswept_parts(extent->unswept_parts() | uint64_t{1} << part);
}

// The dead blocks outside of these were freed by earlier collections.
inline std::vector<BlockRange> UnsweptBlocks(const pb::ExtentRecord& extent) {
  std::vector<BlockRange> blocks;
  for (uint32_t part = 0; part < 64; ++part) {
    if (extent.unswept_parts() == 0 || (extent.unswept_parts() >> part & 1) != 0)
      AppendRange({part * kUnsweptPartBlocks, (part + 1) * kUnsweptPartBlocks}, &blocks);
  }
  return blocks;
}

}  // namespace cairn::objects
