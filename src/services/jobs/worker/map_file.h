// A map's file as a worker keeps it: the ranges, and then an index of them. Also the call with which
// a reducer fetches its range (docs/reference/formats/records.md#jobs).
#pragma once

#include <cstdint>
#include <span>
#include <string>

#include "src/env/file.h"
#include "src/objects/chain/frames.h"
#include "src/services/jobs/core/task.h"

namespace cairn::jobs {

inline constexpr objects::FrameType kFetchFrame{48};
inline constexpr size_t kFetchBytes = objects::BytesOf(objects::kMaxFrameBlocks);

// The index is on the disk, because maps times reducers may be a billion.
struct KeptMapFile {
  std::string path;
  uint64_t checksum = 0;  // TaskResult::checksum
  uint64_t index_offset = 0;
  uint32_t reducers = 0;

  uint64_t bytes() const;
  Status WriteIndex(env::FileSystem& files, std::span<const MapRange> ranges) const;
  // `file` is open at `path`. DataLoss: the index is damaged.
  Result<MapRange> ReadRange(env::File& file, uint32_t reducer) const;
};

}  // namespace cairn::jobs
