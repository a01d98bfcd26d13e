// Mover: one pass over chunks, which copies some of their pieces into new segments.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "src/base/lifetime.h"
#include "src/library/node/timer.h"
#include "src/services/mount/cleaner/parts.h"

namespace cairn::mount {

class Mover {
 public:
  struct Pass {
    Table table = Table::kChunks;                        // its keys begin with an inode and a chunk
    std::function<bool(const Piece&)> wanted = nullptr;  // null: those that touch another
    int64_t unchanged_since = INT64_MAX;                 // chunks of later revisions are skipped
  };

  // `parts` outlives it.
  explicit Mover(const CleanerParts& parts) : parts_(parts), timer_(parts.executor) {}

  bool busy() const { return pass_.has_value(); }
  void Begin(Pass pass);

 private:
  using ChunkId = std::pair<Ino, uint64_t>;

  // The wanted pieces of the chunk, as it is now.
  Result<Chunk> Choose(ChunkId id) const;
  void Scan();
  void Copy();
  void GoOn(const Status& status);

  const CleanerParts& parts_;
  std::optional<Pass> pass_;
  std::optional<std::string> next_key_;  // nothing: the scan is at its end
  std::vector<ChunkId> chosen_;
  size_t chosen_bytes_ = 0;
  size_t chosen_pieces_ = 0;
  env::Time copy_began_;
  int failures_ = 0;  // in a row, also of earlier passes
  node::Timer timer_;
  Lifetime lifetime_;
};

}  // namespace cairn::mount
