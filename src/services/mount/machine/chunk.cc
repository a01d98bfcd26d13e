#include "src/services/mount/machine/chunk.h"

#include <algorithm>
#include <iterator>

namespace cairn::mount {
namespace {

Chunk::const_iterator FirstEndingAfter(const Chunk& chunk, uint32_t position) {
  return std::partition_point(chunk.begin(), chunk.end(),
                              [position](const Piece& piece) { return piece.end() <= position; });
}

}  // namespace

Piece Piece::Within(uint32_t from, uint32_t to) const {
  const uint32_t first = std::max(start, from);
  return {first, std::min(end(), to) - first, inlined, source, offset + (first - start)};
}

Chunk PiecesWithin(const Chunk& chunk, uint32_t from, uint32_t to) {
  Chunk pieces;
  for (auto at = FirstEndingAfter(chunk, from); at != chunk.end() && at->start < to; ++at) {
    pieces.push_back(at->Within(from, to));
  }
  return pieces;
}

Chunk CutOut(Chunk& chunk, uint32_t from, uint32_t to) {
  Chunk removed = PiecesWithin(chunk, from, to);
  if (removed.empty()) return removed;
  const auto begin = FirstEndingAfter(chunk, from);
  const auto end = begin + std::ssize(removed);
  const Piece first = *begin, last = *(end - 1);
  auto at = chunk.erase(begin, end);
  if (last.end() > to) at = chunk.insert(at, last.Within(to, last.end()));
  if (first.start < from) chunk.insert(at, first.Within(first.start, from));
  return removed;
}

void Insert(Chunk& chunk, const Piece& piece) {
  const auto at = chunk.begin() + (FirstEndingAfter(chunk, piece.start) - chunk.cbegin());
  if (at != chunk.begin() && (at - 1)->end() == piece.start && (at - 1)->IsAlignedWith(piece)) {
    (at - 1)->length += piece.length;
  } else {
    chunk.insert(at, piece);
  }
}

size_t CountSeams(const Chunk& chunk) {
  size_t seams = 0;
  for (size_t i = 1; i < chunk.size(); ++i) seams += chunk[i - 1].end() == chunk[i].start ? 1 : 0;
  return seams;
}

}  // namespace cairn::mount
