// Scratch: numbered blocks that only this connection sees. Beyond 8 MiB they go to a nameless file.
#pragma once

#include <algorithm>
#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <vector>

#include "src/services/volumes/format/block.h"
#include "src/services/volumes/session/session.h"
#include "src/services/volumes/sqlite/system_file.h"

namespace cairn::volumes {

// The part of a read or write that lies in one block.
struct BlockPiece {
  uint64_t block;
  size_t offset;  // in the block
  size_t count;
  size_t done;  // bytes before this piece
};

// Calls `visit` for each piece until it returns an error of SQLite, and returns that.
template <class Visit>
int ForEachPiece(uint64_t at, size_t count, Visit visit) {
  for (size_t done = 0; done < count;) {
    const size_t offset = (at + done) % kBlockBytes;
    const BlockPiece piece{(at + done) / kBlockBytes, offset,
                           std::min(kBlockBytes - offset, count - done), done};
    if (const int code = visit(piece); code != SQLITE_OK) return code;
    done += piece.count;
  }
  return SQLITE_OK;
}

// Errors are ResourceExhausted if the disk is full, otherwise Internal.
class Scratch final : public DirtyBlocks {
 public:
  explicit Scratch(sqlite3_vfs& system) : system_(system) {}

  bool Has(uint64_t block) const { return held_.contains(block) || IsInFile(block); }
  std::optional<uint64_t> Next(uint64_t from) const override;
  Result<const char*> Bytes(uint64_t block) override;
  // The bytes to change, valid until the next call. Those of a new block are undefined.
  Result<char*> Edit(uint64_t block);
  // Drops the blocks from this one on.
  void Cut(uint64_t first);

 private:
  static constexpr size_t kMostHeld = 2048;

  bool IsInFile(uint64_t block) const { return block < in_file_.size() && in_file_[block]; }
  Status Load(uint64_t block, char* to);
  Status Spill();
  static Status Check(int code);

  sqlite3_vfs& system_;
  std::map<uint64_t, std::unique_ptr<char[]>> held_;  // newer than the file
  std::unique_ptr<SystemFile> file_;                  // sparse: each block is at its own place
  std::vector<bool> in_file_;
  uint32_t owner_ = 0;  // the ForkCount of the process that may touch the file
  std::unique_ptr<char[]> loaded_;
};

}  // namespace cairn::volumes
