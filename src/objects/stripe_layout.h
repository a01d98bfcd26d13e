// Layout: which blocks of a stripe's fragments form a column.
//
// In a plain stripe, column c is block c of each fragment. So a dead block stays as long as any of its
// column lives. The parity of a *packed* stripe *covers* only the blocks that were live when it was
// made. Those keep their places in the fragments of data, and column c has the c-th covered block of
// each. Zeros stand in where a fragment has no more. Block 0 of packed parity names the covered
// blocks, and its columns follow.
#pragma once

#include <algorithm>
#include <cstdint>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "src/objects/stripe.h"

namespace cairn::objects {

inline constexpr size_t kCoverBitmapBytes = kExtentBlocks / 8;

// The bounds of each range, in two bytes each. If those are too many, one bit for each block.
inline std::string EncodeCover(std::span<const BlockRange> covered) {
  const bool as_bitmap = 4 * covered.size() >= kCoverBitmapBytes;
  std::string bytes(as_bitmap ? kCoverBitmapBytes : 0, '\0');
  for (const BlockRange range : covered) {
    for (uint32_t i = range.begin; as_bitmap && i < range.end; ++i)
      bytes[i / 8] = static_cast<char>(bytes[i / 8] | 1 << i % 8);
    if (as_bitmap) continue;
    for (const uint32_t part : {range.begin, range.begin >> 8, range.end, range.end >> 8})
      bytes.push_back(static_cast<char>(part));
  }
  return bytes;
}

// Nothing: the bytes are malformed.
inline std::optional<std::vector<BlockRange>> DecodeCover(std::string_view bytes) {
  if (bytes.empty() || bytes.size() > kCoverBitmapBytes || bytes.size() % 4 != 0)
    return std::nullopt;
  const auto at = [bytes](size_t i) { return uint32_t{static_cast<uint8_t>(bytes[i])}; };
  std::vector<BlockRange> covered;
  if (bytes.size() == kCoverBitmapBytes) {
    for (uint32_t i = 0; i < kExtentBlocks; ++i) {
      if ((at(i / 8) >> i % 8 & 1) != 0) AppendRange({i, i + 1}, &covered);
    }
    return covered;
  }
  for (size_t i = 0; i < bytes.size(); i += 4) {
    const BlockRange range{at(i) | at(i + 1) << 8, at(i + 2) | at(i + 3) << 8};
    if (range.begin >= range.end || range.end > kExtentBlocks ||
        (!covered.empty() && range.begin < covered.back().end))
      return std::nullopt;
    AppendRange(range, &covered);
  }
  return covered;
}

// `live` and `covered` count the blocks of the extent. All other blocks count within their file.
class Layout {
 public:
  using Ranges = std::vector<BlockRange>;

  // A plain stripe, or whole copies.
  explicit Layout(Scheme scheme = {})
      : scheme_(scheme), runs_(scheme.width(), {Run{{0, kExtentBlocks}, 0}}) {}
  Layout(Scheme scheme, std::span<const BlockRange> covered)
      : scheme_(scheme), packed_(true), runs_(scheme.width()) {
    for (uint32_t index = 0; index < scheme.width(); ++index) {
      if (index >= scheme.data) runs_[index].push_back({{1, kExtentBlocks}, 0});
      for (const BlockRange blocks : DataIn(index, covered))
        runs_[index].push_back({blocks, Length(index)});
    }
  }

  Scheme scheme() const { return scheme_; }
  bool packed() const { return packed_; }
  Fragment FragmentAt(uint32_t index) const {
    return {scheme_, index, packed_ && index >= scheme_.data};
  }
  // From this column on, the fragment counts as zeros.
  uint32_t Length(uint32_t index) const {
    return runs_[index].empty() ? 0 : runs_[index].back().columns().end;
  }

  // The blocks that a fragment has in these columns.
  Ranges BlocksAt(uint32_t index, std::span<const BlockRange> columns) const {
    return Map(index, columns, [](const Run& run) { return std::pair(run.columns(), run.blocks); });
  }
  // The way back. A block that is not covered has no column.
  Ranges ColumnsAt(uint32_t index, std::span<const BlockRange> blocks) const {
    return Map(index, blocks, [](const Run& run) { return std::pair(run.blocks, run.columns()); });
  }
  Ranges LiveColumns(std::span<const BlockRange> live) const {
    Ranges columns;
    for (uint32_t index = 0; index < scheme_.data; ++index)
      columns = BlocksOfEither(columns, ColumnsAt(index, DataIn(index, live)));
    return columns;
  }

  // What a fragment must keep, so that `live` outlasts the loss of others.
  Ranges KeptBlocks(uint32_t index, std::span<const BlockRange> live) const {
    const Ranges own = FragmentAt(index).packed ? Ranges{{0, 1}} : DataIn(index, live);
    return BlocksOfEither(own, BlocksAt(index, LiveColumns(live)));
  }
  // The blocks that all fragments keep together.
  uint32_t Room(std::span<const BlockRange> live) const {
    const Ranges columns = LiveColumns(live);
    uint32_t room = packed_ ? scheme_.parity : 0;
    for (uint32_t index = 0; index < scheme_.width(); ++index)
      room += CountBlocks(BlocksAt(index, columns));
    return room;
  }

 private:
  // Neighbouring blocks of a file that are in neighbouring columns.
  struct Run {
    BlockRange blocks;
    uint32_t first_column;

    BlockRange columns() const { return {first_column, first_column + blocks.end - blocks.begin}; }
  };

  // Where a fragment has some of those blocks of the extent.
  Ranges DataIn(uint32_t index, std::span<const BlockRange> live) const {
    Ranges blocks;
    for (const BlockRange range : live) {
      for (uint32_t block = range.begin; block < range.end; block = EndOfUnit(block)) {
        if (scheme_.IndexOf(block) != index) continue;
        const uint32_t first = scheme_.ColumnOf(block);
        AppendRange({first, first + std::min(range.end, EndOfUnit(block)) - block}, &blocks);
      }
    }
    return blocks;
  }

  // `sides` gives a run's range in the numbering of `ranges`, and then in that of the result.
  template <class Sides>
  Ranges Map(uint32_t index, std::span<const BlockRange> ranges, Sides sides) const {
    Ranges mapped;
    for (const BlockRange range : ranges) {
      const auto lies_before = [&](const Run& run) { return sides(run).first.end <= range.begin; };
      for (auto run = std::ranges::partition_point(runs_[index], lies_before);
           run != runs_[index].end() && sides(*run).first.begin < range.end; ++run) {
        const auto [from, to] = sides(*run);
        AppendRange({std::max(range.begin, from.begin) - from.begin + to.begin,
                     std::min(range.end, from.end) - from.begin + to.begin},
                    &mapped);
      }
    }
    return mapped;
  }

  Scheme scheme_;
  bool packed_ = false;
  std::vector<std::vector<Run>> runs_;  // by fragment
};

}  // namespace cairn::objects
