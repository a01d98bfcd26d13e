// Finds the bytes of files.
#pragma once

#include <cstdint>
#include <span>
#include <string>
#include <variant>
#include <vector>

#include "src/base/bytes.h"
#include "src/services/mount/machine/stored.h"

namespace cairn::mount {

class View;

struct Zeros {
  uint32_t length = 0;
};
struct EncryptedBytes {
  objects::Slice place{};  // for objects::DataKeys::Apply
  std::string bytes{};
};
// Some bytes in a row. It refers to nothing in the file system's store, so any loop can read it.
using Source = std::variant<Zeros, SharedBytes, objects::Slice, EncryptedBytes>;

// Appends one source for each piece.
Status AddSources(mvcc::Store& store, Ino ino, uint64_t chunk, std::span<const Piece> pieces,
                  std::vector<Source>* to);
// The same for one piece, in a file system that need not be running. `live` is of no snapshot.
Result<Source> SourceOf(const View& live, Ino ino, uint64_t chunk, const Piece& piece);

// Covers the range, except for a hole at its end. The range must end within kMaxFileBytes.
Result<std::vector<Source>> FindSources(mvcc::Store& store, Ino ino, uint64_t offset,
                                        uint32_t length, uint64_t snapshot = 0);

// Moves `offset` on to the next hole, or the next data, or else beyond kMaxFileBytes. False: it has
// stopped before that, to keep the turn short.
Result<bool> SeekInFile(mvcc::Store& store, uint64_t snapshot, Ino ino, bool hole,
                        uint64_t* offset);

}  // namespace cairn::mount
