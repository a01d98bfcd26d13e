#include "src/services/mount/machine/sources.h"

#include <algorithm>
#include <string_view>

#include "src/services/mount/machine/encrypted.h"
#include "src/services/mount/machine/view.h"

namespace cairn::mount {
namespace {

// `get` is as View::Get.
Result<Source> SourceBy(const auto& get, Ino ino, uint64_t chunk, const Piece& piece) {
  const uint64_t end = uint64_t{piece.offset} + piece.length;
  std::string inline_data;
  Segment segment;
  const Result<bool> found =
      piece.inlined ? get(KeyOf(Table::kInlineData, ino.value, chunk, piece.source), &inline_data)
                    : get(KeyOf(Table::kSegments, piece.source), &segment);
  if (!found.ok()) return found.status();
  if (end > (piece.inlined ? inline_data.size() : segment.slice.length)) return DamagedRecord();
  if (!piece.inlined) {
    return Source(
        objects::Slice{segment.slice.extent, segment.slice.offset + piece.offset, piece.length});
  }
  const std::string_view bytes = std::string_view(inline_data).substr(piece.offset, piece.length);
  if ((piece.source & kEncryptedSource) == 0) return Source(SharedBytes::Copy(bytes));
  return Source(EncryptedBytes{CipherPlace(inline_data, piece.offset), std::string(bytes)});
}

}  // namespace

Status AddSources(mvcc::Store& store, Ino ino, uint64_t chunk, std::span<const Piece> pieces,
                  std::vector<Source>* to) {
  const auto get = [&store](std::string_view key, auto* record) {
    return ReadRecord(store, key, record);
  };
  for (const Piece& piece : pieces) {
    Result<Source> source = SourceBy(get, ino, chunk, piece);
    if (!source.ok()) return source.status();
    to->push_back(*std::move(source));
  }
  return OkStatus();
}

Result<Source> SourceOf(const View& live, Ino ino, uint64_t chunk, const Piece& piece) {
  const auto get = [&live](std::string_view key, auto* record) { return live.Get(key, record); };
  return SourceBy(get, ino, chunk, piece);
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

Result<bool> SeekInFile(mvcc::Store& store, uint64_t snapshot, Ino ino, bool hole,
                        uint64_t* offset) {
  constexpr size_t kChunksPerSeek = 256;
  bool found = false, whole = true;
  const auto on_record = [&](std::string_view key, std::string_view value) {
    Chunk chunk;
    if (!found) whole = DecodeRecord(value, &chunk) && whole;
    const uint64_t base = NumberIn(key, 1) * kChunkBytes;
    for (const Piece& piece : chunk) {
      const uint64_t from = base + piece.start / kLeastHoleBytes * kLeastHoleBytes;
      const uint64_t to =
          base + (piece.end() + kLeastHoleBytes - 1) / kLeastHoleBytes * kLeastHoleBytes;
      if (found || to <= *offset) continue;
      found = !hole || from > *offset;
      if (!hole) *offset = std::max(*offset, from);
      if (!found) *offset = to;
    }
  };
  // Most answers lie near, so the pages begin small.
  for (size_t chunks = 1; chunks <= kChunksPerSeek; chunks *= 4) {
    const auto rest = View(store, snapshot)
                          .Page(KeyOf(Table::kChunks, ino.value, *offset / kChunkBytes),
                                KeyOf(Table::kChunks, ino.value + 1), chunks, on_record);
    if (!rest.ok() || !whole) return whole ? rest.status() : DamagedRecord();
    // A snapshot's page may go on just behind the key of a chunk.
    const bool behind = *rest && (*rest)->size() > KeyOf(Table::kChunks, 0, 0).size();
    const uint64_t next =
        *rest ? (NumberIn(**rest, 1) + (behind ? 1 : 0)) * kChunkBytes : UINT64_MAX;
    if (found || (hole && *offset < next)) return true;
    *offset = next;
    if (next > kMaxFileBytes) return true;
  }
  return false;
}

}  // namespace cairn::mount
