// ReadAhead: chooses what to ask for when a block is missing. Misses that follow each other get
// ranges of doubling length. It follows a few runs at once, because a scan also visits inner pages
// and indexes. Scattered misses that pile up in one region get all of that region.
#pragma once

#include <algorithm>
#include <array>
#include <cstdint>
#include <unordered_map>

namespace cairn::volumes {

struct BlockRange {
  uint64_t first = 0;
  uint64_t count = 0;

  bool Has(uint64_t block) const { return block >= first && block - first < count; }
};

class ReadAhead {
 public:
  explicit ReadAhead(uint64_t longest) : longest_(std::max<uint64_t>(longest, 1)) {}

  // Begins with `block`.
  BlockRange ForMiss(uint64_t block) {
    auto* run = std::ranges::find_if(runs_, [&](const BlockRange& last) {
      return last.count > 0 && BlockRange{last.first + last.count, kLongestGap}.Has(block);
    });
    const bool follows = run != runs_.end();
    if (!follows) run = &runs_.back();
    *run = {block, follows ? std::min(2 * run->count, longest_) : 1};
    std::rotate(runs_.begin(), run, run + 1);
    return runs_.front();
  }

  // The next range of the run that `block` belongs to, if that is worth asking for before its miss.
  BlockRange Beyond(uint64_t block) {
    for (BlockRange& run : runs_) {
      const bool long_run = run.count == longest_ && longest_ > 1;
      if (!long_run || block >= run.first + run.count) continue;
      if (block + kRangesAhead * longest_ <= run.first) continue;
      run.first += longest_;
      return run;
    }
    return {};
  }

  // For a miss that belongs to no run: the block alone, or its region. A file of `blocks` that does
  // not fit a cache of `capacity` would lose most of a region unread, so it needs more misses.
  BlockRange Around(uint64_t block, uint64_t blocks, uint64_t capacity) {
    if (++scattered_ <= kLoneMisses) return {block, 1};
    if (regions_.size() > capacity / longest_ + 1) regions_.clear();
    const uint64_t region = block / longest_;
    if (++regions_[region] < (blocks <= capacity ? 2 : 8)) return {block, 1};
    regions_.erase(region);
    return {region * longest_, longest_};
  }

 private:
  // A program that asks little must not pay for whole regions.
  static constexpr uint64_t kLoneMisses = 16;
  static constexpr uint64_t kLongestGap = 8;
  static constexpr uint64_t kRangesAhead = 2;

  const uint64_t longest_;
  std::array<BlockRange, 4> runs_;  // the last range of each; the run used last comes first
  uint64_t scattered_ = 0;
  std::unordered_map<uint64_t, int> regions_;  // their recent misses
};

}  // namespace cairn::volumes
