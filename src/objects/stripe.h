// Erasure coding's words. A *stripe* keeps an extent in k *fragments* of data and m of parity, of
// which any k are enough. The extent is cut into *units*, which go to the fragments of data in turn.
// The blocks at one position of all fragments are a *column*. Parity covers a column, so it stays
// whole while any of its blocks is live. A *filler* stands for a block that was dead when the
// stripe was made. The parity of a *packed* stripe has other columns (stripe_layout.h).
#pragma once

#include <algorithm>
#include <cstdint>
#include <span>
#include <string>
#include <vector>

#include "src/objects/block_ranges.h"

namespace cairn::objects {

inline constexpr uint32_t kUnitBlocks = 64;
inline constexpr uint32_t kMaxDataFragments = 12, kMaxParityFragments = 4;
// A fragment's generation has k, m and its index in the bits above these. So has its file's name.
inline constexpr uint32_t kSerialBits = 20;
// There, packed parity adds this to m.
inline constexpr uint32_t kPackedCode = 8;

// The default value stands for whole copies.
struct Scheme {
  uint32_t data = 1;
  uint32_t parity = 0;

  static constexpr Scheme Of(uint32_t code) {
    const Scheme scheme{code >> 4, code & 15};
    return scheme.coded() ? scheme : Scheme();
  }
  constexpr bool coded() const {
    return data >= 2 && data <= kMaxDataFragments && parity >= 1 &&
           parity <= std::min(data, kMaxParityFragments);
  }
  constexpr uint32_t code() const { return coded() ? data << 4 | parity : 0; }
  constexpr uint32_t width() const { return data + parity; }
  std::string name() const { return std::to_string(data) + "+" + std::to_string(parity); }

  // Where a block of the extent is, and back.
  uint32_t IndexOf(uint32_t block) const { return block / kUnitBlocks % data; }
  uint32_t ColumnOf(uint32_t block) const {
    return block / kUnitBlocks / data * kUnitBlocks + block % kUnitBlocks;
  }
  uint32_t BlockAt(uint32_t index, uint32_t column) const {
    return (column / kUnitBlocks * data + index) * kUnitBlocks + column % kUnitBlocks;
  }

  friend bool operator==(const Scheme&, const Scheme&) = default;
};

// The default value stands for a whole copy.
struct Fragment {
  Scheme scheme;
  uint32_t index = 0;
  bool packed = false;  // only parity is

  static constexpr Fragment Of(uint32_t generation) {
    const uint32_t code = generation >> (kSerialBits + 4);
    const Fragment fragment{Scheme::Of(code & ~kPackedCode), generation >> kSerialBits & 15,
                            (code & kPackedCode) != 0};
    const uint32_t lowest = fragment.packed ? fragment.scheme.data : 0;
    return fragment.index >= lowest && fragment.index < fragment.scheme.width() ? fragment
                                                                                : Fragment();
  }
  constexpr uint32_t bits() const {
    return ((scheme.code() | (packed ? kPackedCode : 0)) << 4 | index) << kSerialBits;
  }
  bool is_parity() const { return index >= scheme.data; }

  friend bool operator==(const Fragment&, const Fragment&) = default;
};

inline bool IsFragment(uint32_t generation) { return Fragment::Of(generation).scheme.coded(); }
// The part of a generation that rises.
inline uint32_t SerialOf(uint32_t generation) {
  return generation - Fragment::Of(generation).bits();
}
inline uint32_t EndOfUnit(uint32_t block) { return (block / kUnitBlocks + 1) * kUnitBlocks; }

// The blocks that each file of the scheme must keep for the extent's blocks `live`.
inline std::vector<BlockRange> ColumnsOf(Scheme scheme, std::span<const BlockRange> live) {
  if (!scheme.coded()) return {live.begin(), live.end()};
  std::vector<BlockRange> pieces;
  for (const BlockRange range : live) {
    for (uint32_t block = range.begin; block < range.end; block = EndOfUnit(block)) {
      const uint32_t column = scheme.ColumnOf(block);
      pieces.push_back({column, column + std::min(range.end, EndOfUnit(block)) - block});
    }
  }
  std::ranges::sort(pieces, {}, &BlockRange::begin);
  std::vector<BlockRange> columns;
  for (const BlockRange piece : pieces)
    AppendRange({std::max(piece.begin, columns.empty() ? 0 : columns.back().end), piece.end},
                &columns);
  return columns;
}

}  // namespace cairn::objects
