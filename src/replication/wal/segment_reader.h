// Reads segments for recovery. A segment has its full size from the beginning, and most of it is
// usually still fill. All of it is read, but only what was written is kept in memory.
#pragma once

#include <cstdint>
#include <string>

#include "src/base/status.h"
#include "src/env/file.h"
#include "src/replication/wal/record_reader.h"

namespace cairn::wal {

// The image's bytes end with the last sector that is not fill. `log_id`, `without_data`: see
// CheckSegment and Options::go_on_without_data.
Result<SegmentImage> LoadSegment(env::FileSystem& files, const std::string& path, uint64_t number,
                                 uint64_t log_id, bool without_data);

}  // namespace cairn::wal
