#include "src/services/volumes/sqlite/journal.h"

#include <cstring>

#include "src/services/volumes/sqlite/participant.h"

namespace cairn::volumes {

int Journal::Read(char* to, size_t count, uint64_t at) {
  const size_t there = at < size_ ? std::min<uint64_t>(count, size_ - at) : 0;
  std::memset(to, 0, count);
  const int code = ForEachPiece(at, there, [&](const BlockPiece& piece) {
    if (!blocks_.Has(piece.block)) return SQLITE_OK;
    const Result<const char*> bytes = blocks_.Bytes(piece.block);
    if (!bytes.ok()) return host_.Log(SQLITE_IOERR_READ, bytes.status().message());
    std::memcpy(to + piece.done, *bytes + piece.offset, piece.count);
    return SQLITE_OK;
  });
  return code == SQLITE_OK && there < count ? SQLITE_IOERR_SHORT_READ : code;
}

int Journal::Write(const char* from, size_t count, uint64_t at) {
  // SQLite writes the header before a transaction's first change.
  if (Participant* const volume = at == 0 ? Participant::OwnerOf(host_, name_) : nullptr)
    volume->NoteChange();
  size_ = std::max(size_, at + count);
  return ForEachPiece(at, count, [&](const BlockPiece& piece) {
    const bool is_new = !blocks_.Has(piece.block);
    const Result<char*> bytes = blocks_.Edit(piece.block);
    if (!bytes.ok()) {
      const bool full = bytes.status().code() == StatusCode::kResourceExhausted;
      return host_.Log(full ? SQLITE_FULL : SQLITE_IOERR_WRITE, bytes.status().message());
    }
    if (is_new && piece.count < kBlockBytes) std::memset(*bytes, 0, kBlockBytes);
    std::memcpy(*bytes + piece.offset, from + piece.done, piece.count);
    return SQLITE_OK;
  });
}

int Journal::Truncate(uint64_t size) {
  size_ = size;
  blocks_.Cut(BlocksIn(size));
  return SQLITE_OK;
}

}  // namespace cairn::volumes
