// Reusable segments need no new fill for their next use. Each notes the first and last word of its
// sectors as it found them, and its file shows such old sectors as fill. So the rest of the log sees
// no difference. docs/reference/formats/disk.md, "Reusable segments".
#pragma once

#include <cstdint>
#include <memory>
#include <string>

#include "src/base/status.h"
#include "src/env/file.h"

namespace cairn::wal {

// The size of the file of a reusable segment. It is never a whole number of sectors.
uint64_t ReusableFileBytes(uint64_t segment_bytes);

// Opens a segment of either kind. DataLoss: it is reusable, and has no intact head.
Result<std::unique_ptr<env::File>> OpenSegmentFile(env::FileSystem& files, const std::string& path,
                                                   env::OpenMode mode);

// For the preparation: the segment in `file`, which has its full size already.
std::unique_ptr<env::File> AsReusableSegment(std::unique_ptr<env::File> file, uint64_t generation,
                                             uint64_t segment_bytes);
// Notes what `file` holds now, without a sync. False: it was no reusable segment of this size, or
// cannot be read. Then the notes are empty, and it needs fill. If `on_disk` is set, it is the same
// file past the page cache, and must agree.
Result<bool> NoteOldSectors(env::File& file, uint64_t segment_bytes, bool was_reusable,
                            env::File* on_disk);

}  // namespace cairn::wal
