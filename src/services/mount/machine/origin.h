// Origin: cuts a snapshot or a saved file system into the commands that fill a new one.
//
// First come all names, depth first. Then come the bytes of the inodes that the new one has, by their
// numbers. So a file with many names is copied once, and only a cursor is kept between commands.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "src/services/mount/machine/fill.h"
#include "src/services/mount/machine/view.h"

namespace cairn::mount {

// What an incomplete file system needs next.
struct FillNeed {
  FillProgress progress{};
  std::vector<Ino> inodes{};  // once it has all names: the first ones whose bytes are missing
  bool finished = false;      // it has everything
};
void Fields(auto& io, Is<FillNeed> auto& v) { io(v.progress, v.inodes, v.finished); }

Result<FillNeed> ReadFillNeed(mvcc::Store& incomplete);

class Origin {
 public:
  // `live` shows the newest records of the same store as `tree`. The folder `path` becomes the root.
  // NotFound: there is no such folder.
  static Result<Origin> At(View tree, View live, std::string_view path);

  // Its segments are parts of the origin's, with the origin's numbers, so the caller must replace them.
  // They have less than `bytes` plus one chunk.
  Result<cmd::Fill> Next(const FillNeed& need, uint64_t bytes) const;

  // These two may take long, so they are not for members. An error of `visit` ends the first.
  Status VisitSlices(Ino file, absl::FunctionRef<Status(const objects::Slice&)> visit) const;
  Result<std::string> PathOf(const cmd::Fill::Name& name) const;

 private:
  struct Cursor;
  friend Result<FillNeed> ReadFillNeed(mvcc::Store& incomplete);

  Origin(View tree, View live, Ino top)
      : tree_(std::move(tree)), live_(std::move(live)), top_(top) {}

  Status AddName(Ino parent, std::string_view name, Ino ino, cmd::Fill& to) const;
  Status AddNames(Cursor& cursor, cmd::Fill& to) const;
  Status AddPiece(std::string_view chunk, const Piece& piece, cmd::Fill& to) const;
  Status AddBytes(const std::vector<Ino>& inodes, uint64_t bytes, Cursor& cursor,
                  cmd::Fill& to) const;

  View tree_, live_;
  Ino top_;
};

}  // namespace cairn::mount
