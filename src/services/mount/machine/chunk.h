// Chunk: where the bytes of 1 MiB of a file are.
#pragma once

#include <cstddef>
#include <cstdint>
#include <vector>

#include "src/base/fields.h"

namespace cairn::mount {

inline constexpr uint32_t kChunkBytes = 1 << 20;
// Smaller holes may be filled with zeros, and SEEK_HOLE does not report them.
inline constexpr uint32_t kLeastHoleBytes = 4096;
// The cleaner rewrites a fragmented chunk when it is quiet, and a badly fragmented one at once.
inline constexpr size_t kFragmentedSeams = 64;
inline constexpr size_t kBadlyFragmentedSeams = 512;

// A range of a chunk. Its bytes are in a *segment*, which is a slice in the object store, or in a
// *inline data*, which is a record beside the chunk. Neither ever changes a byte, nor reuses its
// number.
struct Piece {
  uint32_t start = 0;  // in the chunk
  uint32_t length = 0;
  bool inlined = false;
  uint64_t source = 0;  // the number of the segment or inline data
  uint32_t offset = 0;  // in the source

  uint32_t end() const { return start + length; }
  // Its part in [from, to), which must overlap it.
  Piece Within(uint32_t from, uint32_t to) const;
  // Whether both would take each byte of the chunk from the same place.
  bool IsAlignedWith(const Piece& other) const {
    return inlined == other.inlined && source == other.source &&
           offset + other.start == other.offset + start;
  }
  friend bool operator==(const Piece&, const Piece&) = default;
};
void Fields(auto& io, Is<Piece> auto& v) { io(v.start, v.length, v.inlined, v.source, v.offset); }

// Sorted, and without overlaps. Gaps are holes.
using Chunk = std::vector<Piece>;

// The pieces in [from, to), cut to fit.
Chunk PiecesWithin(const Chunk& chunk, uint32_t from, uint32_t to);
// Makes [from, to) a hole. Returns what was there.
Chunk CutOut(Chunk& chunk, uint32_t from, uint32_t to);
// Puts a piece into a hole. It joins the piece before it if it continues that.
void Insert(Chunk& chunk, const Piece& piece);
// The places where two pieces touch. A rewrite removes them, but it cannot remove holes.
size_t CountSeams(const Chunk& chunk);

}  // namespace cairn::mount
