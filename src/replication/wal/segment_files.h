// The files of segments: preparing one for use, putting one aside, and the file `log`. These
// functions block, so they run on a worker, except when the log is opened. The order of their steps
// guarantees that a segment in use is always complete and has a durable name:
// docs/reference/formats/disk.md, "Files".
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "src/base/status.h"
#include "src/env/file.h"
#include "src/replication/wal/format.h"

namespace cairn::wal {

struct SegmentPlan {
  std::string directory;
  uint64_t log_id = 0;
  uint64_t number = 0;
  uint64_t generation = 0;
  uint64_t bytes = 0;
  std::string spare;            // the name of a spare to reuse; empty: a new file
  bool spare_is_sound = false;  // this process knows of no damage or failed write in it
  // An earlier process has written it. If a sync failed then, the page cache differs from the disk.
  bool spare_is_inherited = false;
  bool upgraded = false;  // see Wal::Upgrade
  bool reusable = false;  // only once the upgrade is durable
};

// A new log begins with a short segment, so that nobody waits for the fill of a large one.
inline uint64_t FirstSegmentBytes(uint64_t segment_bytes) {
  constexpr uint64_t kShortBytes = 4 << 20;
  return segment_bytes > 4 * kShortBytes ? kShortBytes : segment_bytes;
}

// Creates the spare with this number, with room for a segment of either kind.
Status AllocateSpare(env::FileSystem& files, const std::string& directory, uint64_t number,
                     uint64_t segment_bytes);

// Ok: the segment may be written. The returned file is open for that.
Result<std::unique_ptr<env::File>> PrepareSegment(env::FileSystem& files, const SegmentPlan& plan);

// Puts unneeded segments aside. The first `keep` become spares, whose names it returns; the others
// are removed. Durable when it returns.
Result<std::vector<std::string>> RetireSegments(env::FileSystem& files,
                                                const std::string& directory,
                                                const std::vector<uint64_t>& numbers, size_t keep);

inline constexpr char kIdentityName[] = "log";
std::string EncodeIdentity(uint64_t log_id, uint64_t highest_segment, bool upgraded = false);
// Durably marks the file `log`: see Wal::Upgrade.
Status UpgradeIdentity(env::FileSystem& files, const std::string& directory);
// The file's head; nullopt: there is no such file. DataLoss: both copies are damaged.
// Unimplemented: a later version of this program wrote it.
Result<std::optional<IdentityHead>> ReadIdentity(env::FileSystem& files,
                                                 const std::string& directory);

}  // namespace cairn::wal
