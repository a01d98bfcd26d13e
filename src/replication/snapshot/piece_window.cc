#include "src/replication/snapshot/piece_window.h"

#include <algorithm>
#include <utility>

namespace cairn::snapshot {

PieceWindow::PieceWindow(Manifest manifest, uint32_t piece_bytes, const std::vector<uint64_t>& have)
    : manifest_(std::move(manifest)),
      piece_bytes_(piece_bytes),
      synced_(manifest_.files.size(), false) {
  // The first incomplete file is where an earlier attempt stopped.
  Place at = After({0, 0}, 0);
  for (bool complete = true; complete && !AtEnd(at);) {
    const uint64_t there = have[at.file];
    complete = there == FileAt(at).bytes;
    written_bytes_ += there;
    at = After(at, there);
  }
  written_ = taken_ = asked_ = at;
}

PieceWindow::Place PieceWindow::After(Place at, uint64_t bytes) const {
  at.offset += bytes;
  while (!AtEnd(at) && at.offset >= FileAt(at).bytes) at = {at.file + 1, 0};
  return at;
}

uint32_t PieceWindow::PieceBytesAt(Place at) const {
  return static_cast<uint32_t>(std::min<uint64_t>(FileAt(at).bytes - at.offset, piece_bytes_));
}

uint64_t PieceWindow::PendingBytes() const {
  uint64_t bytes = 0;
  for (Place at = written_; at < asked_;) {
    const uint64_t end = at.file == asked_.file ? asked_.offset : FileAt(at).bytes;
    bytes += end - at.offset;
    at = After(at, end - at.offset);
  }
  return bytes;
}

PieceWindow::Range PieceWindow::Ask() {
  const Place at = asked_;
  const uint32_t length = PieceBytesAt(at);
  asked_ = After(at, length);
  return {static_cast<uint32_t>(at.file + 1), at.offset, length};
}

bool PieceWindow::MaybeTake(const Piece& piece) {
  if (Place{piece.file - 1, piece.offset} != taken_ || taken_ >= asked_) return false;
  const uint64_t bytes = piece.bytes.size();
  const uint32_t expected = PieceBytesAt(taken_);
  if (bytes == 0 || bytes > expected) return false;
  taken_ = After(taken_, bytes);
  // After a short piece, the later requests do not match what is needed next.
  if (bytes < expected) asked_ = taken_;
  return true;
}

void PieceWindow::SetWritten(uint64_t bytes) {
  const size_t file = written_.file;
  written_bytes_ += bytes;
  written_ = After(written_, bytes);
  for (size_t i = file; i < written_.file; ++i) synced_[i] = manifest_.files[i].bytes > 0;
}

}  // namespace cairn::snapshot
