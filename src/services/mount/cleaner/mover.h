// One pass over chunks, which copies some of their pieces into new segments.
#pragma once

#include <cstdint>
#include <functional>

#include "src/services/mount/cleaner/parts.h"

namespace cairn::mount {

struct PiecesToMove {
  Table table = Table::kChunks;                        // its keys begin with an inode and a chunk
  std::function<bool(const Piece&)> wanted = nullptr;  // null: those that touch another
  int64_t unchanged_since = INT64_MAX;                 // chunks of later revisions are skipped
};

// It counts bytes, and notes the errors of single chunks, in `job`.
env::Routine<Status> MovePieces(const CleanerParts& parts, const PiecesToMove& which,
                                background::Job& job);

}  // namespace cairn::mount
