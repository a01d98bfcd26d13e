// PieceWindow: the progress of a snapshot's fetch. Pieces are requested, received and written in
// the order of the manifest. So three places describe it: written <= taken <= asked.
#pragma once

#include <compare>
#include <cstddef>
#include <cstdint>
#include <vector>

#include "src/replication/snapshot/snapshot.h"

namespace cairn::snapshot {

class PieceWindow {
 public:
  // Continues after existing data: `have` is the size of each file's part. Pieces have
  // `piece_bytes`, except the last one of a file.
  PieceWindow(Manifest manifest, uint32_t piece_bytes, const std::vector<uint64_t>& have);

  const Manifest& manifest() const { return manifest_; }
  uint64_t written_bytes() const { return written_bytes_; }
  // Files that this fetch has written completely, and so has synced.
  const std::vector<bool>& synced() const { return synced_; }

  bool AllAsked() const { return AtEnd(asked_); }
  bool AllWritten() const { return AtEnd(written_); }
  // Something was requested and has not arrived.
  bool AwaitsPieces() const { return asked_ > taken_; }
  // Requested, and not written yet.
  uint64_t PendingBytes() const;

  struct Range {
    uint32_t file;  // its number in the manifest, from 1
    uint64_t offset;
    uint32_t length;
    friend bool operator==(const Range&, const Range&) = default;
  };
  // The next piece to ask for; there must be one.
  Range Ask();
  // Everything that has not arrived counts as lost, and Ask returns it again.
  void AskAgain() { asked_ = taken_; }
  // False: this is not the next piece, or its size is impossible.
  bool MaybeTake(const Piece& piece);
  // The oldest piece that was taken and not written is now written.
  void SetWritten(uint64_t bytes);

 private:
  struct Place {
    size_t file = 0;  // index into the manifest's files; their number means the end
    uint64_t offset = 0;
    friend auto operator<=>(const Place&, const Place&) = default;
  };
  const FileInfo& FileAt(Place at) const { return manifest_.files[at.file]; }
  bool AtEnd(Place at) const { return at.file == manifest_.files.size(); }
  // The place `bytes` after `at`. Empty files are skipped.
  Place After(Place at, uint64_t bytes) const;
  uint32_t PieceBytesAt(Place at) const;

  const Manifest manifest_;
  const uint32_t piece_bytes_;
  Place written_, taken_, asked_;
  uint64_t written_bytes_ = 0;
  std::vector<bool> synced_;
};

}  // namespace cairn::snapshot
