// DiskReading: the first part of `cairn fs fsck`. The disks read each extent that has a segment of the
// file system. As in `cairn objects check`, damaged copies are reported, so that they get repaired.
#pragma once

#include <cstdint>
#include <deque>
#include <optional>
#include <string>

#include "src/services/mount/cleaner/fsck.h"

namespace cairn::objects {
class Checks;
}

namespace cairn::mount {

// For a check that needs the store `files`.
Status FilesDoNotServe();

class DiskReading {
 public:
  explicit DiskReading(uint64_t check) : check_(check) {}

  // Returns whether there is more to do. `checks` may be null if no file has bytes on the disks.
  Result<bool> Step(mvcc::Store& store, objects::Checks* checks);
  // The next Step is best made a moment later.
  bool waits() const { return !unread_.empty(); }
  const LostBlocks& lost() const { return lost_; }

 private:
  Status FindExtents(mvcc::Store& store);

  uint64_t check_;
  std::optional<std::string> next_segment_ = KeyOf(Table::kSegments);
  std::deque<uint64_t> unread_;
  std::deque<uint64_t> whole_;  // those in `lost_` that lack nothing
  LostBlocks lost_;
};

}  // namespace cairn::mount
