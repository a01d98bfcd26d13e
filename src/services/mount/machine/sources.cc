#include "src/services/mount/machine/sources.h"

#include <algorithm>
#include <string_view>

#include "src/services/mount/machine/encrypted.h"
#include "src/services/mount/machine/view.h"

namespace cairn::mount {

Status AddSources(mvcc::Store& store, Ino ino, uint64_t chunk, std::span<const Piece> pieces,
                  std::vector<Source>* to) {
  for (const Piece& piece : pieces) {
    const uint64_t end = uint64_t{piece.offset} + piece.length;
    std::string inline_data;
    Segment segment;
    const Result<bool> found =
        piece.inlined ? ReadRecord(store, KeyOf(Table::kInlineData, ino.value, chunk, piece.source),
                                   &inline_data)
                      : ReadRecord(store, KeyOf(Table::kSegments, piece.source), &segment);
    if (!found.ok()) return found.status();
    if (end > (piece.inlined ? inline_data.size() : segment.slice.length)) return DamagedRecord();
    if (piece.inlined && (piece.source & kEncryptedSource) != 0) {
      to->emplace_back(EncryptedBytes{CipherPlace(inline_data, piece.offset),
                                      inline_data.substr(piece.offset, piece.length)});
    } else if (piece.inlined) {
      to->emplace_back(
          SharedBytes::Copy(std::string_view(inline_data).substr(piece.offset, piece.length)));
    } else {
      to->emplace_back(
          objects::Slice{segment.slice.extent, segment.slice.offset + piece.offset, piece.length});
    }
  }
  return OkStatus();
}

Result<std::vector<Source>> FindSources(mvcc::Store& store, Ino ino, uint64_t offset,
                                        uint32_t length, uint64_t snapshot) {
  std::vector<Source> sources;
  const uint64_t end = offset + length;
  uint64_t covered = offset;
  for (uint64_t index = offset / kChunkBytes; index * kChunkBytes < end; ++index) {
    const uint64_t base = index * kChunkBytes;
    Chunk chunk;
    const Result<bool> found =
        View(store, snapshot).Get(KeyOf(Table::kChunks, ino.value, index), &chunk);
    if (!found.ok()) return found.status();
    const auto from = static_cast<uint32_t>(std::max(offset, base) - base);
    const auto to = static_cast<uint32_t>(std::min<uint64_t>(end - base, kChunkBytes));
    for (const Piece& piece : PiecesWithin(chunk, from, to)) {
      const auto hole = static_cast<uint32_t>(base + piece.start - covered);
      if (hole > 0) sources.emplace_back(Zeros{hole});
      if (Status s = AddSources(store, ino, index, {&piece, 1}, &sources); !s.ok()) return s;
      covered = base + piece.end();
    }
  }
  return sources;
}

}  // namespace cairn::mount
