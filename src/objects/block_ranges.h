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

// Whether they are such a set, within one extent.
inline bool AreRangesInOrder(std::span<const BlockRange> ranges) {
  uint32_t end = 0;
  for (const BlockRange range : ranges) {
    if (range.begin < end) return false;
    end = range.end;
  }
  return end <= kExtentBlocks;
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

inline std::vector<BlockRange> BlocksOfEither(std::span<const BlockRange> a,
                                              std::span<const BlockRange> b) {
  std::vector<BlockRange> either;
  while (!a.empty() || !b.empty()) {
    std::span<const BlockRange>& first =
        b.empty() || (!a.empty() && a[0].begin < b[0].begin) ? a : b;
    AppendRange({std::max(first[0].begin, either.empty() ? 0 : either.back().end), first[0].end},
                &either);
    first = first.subspan(1);
  }
  return either;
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
