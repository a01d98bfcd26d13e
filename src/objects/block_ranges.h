// Sets of blocks, as ranges that are in order and do not overlap.
#pragma once

#include <algorithm>
#include <cstdint>
#include <span>
#include <vector>

#include "src/objects/extent.h"

namespace cairn::objects {

// `range` lies behind all of `to`.
inline void AppendRange(BlockRange range, std::vector<BlockRange>* to) {
  if (range.begin >= range.end) return;
  if (to->empty() || to->back().end != range.begin) return to->push_back(range);
  to->back().end = range.end;
}

inline uint32_t CountBlocks(std::span<const BlockRange> ranges) {
  uint32_t count = 0;
  for (const BlockRange range : ranges) count += range.end - range.begin;
  return count;
}

inline std::vector<BlockRange> CommonBlocks(std::span<const BlockRange> a,
                                            std::span<const BlockRange> b) {
  std::vector<BlockRange> common;
  while (!a.empty() && !b.empty()) {
    AppendRange({std::max(a[0].begin, b[0].begin), std::min(a[0].end, b[0].end)}, &common);
    std::span<const BlockRange>& first = a[0].end < b[0].end ? a : b;
    first = first.subspan(1);
  }
  return common;
}

inline std::vector<BlockRange> BlocksWithout(std::span<const BlockRange> all,
                                             std::span<const BlockRange> taken) {
  std::vector<BlockRange> gaps;
  uint32_t from = 0;
  for (const BlockRange range : taken) {
    AppendRange({from, range.begin}, &gaps);
    from = range.end;
  }
  AppendRange({from, kExtentBlocks}, &gaps);
  return CommonBlocks(all, gaps);
}

}  // namespace cairn::objects
