// Reads the sets of files that releases up to 0.3 wrote with RocksDB, so that they can be checked and
// converted (conversion.h). docs/reference/formats/disk.md#store has their layout.
#pragma once

#include <memory>
#include <string>

#include "src/env/file.h"
#include "src/store/mvcc/files/sorted_files.h"

namespace cairn::convert {

// The result takes no batches. Nothing on the disk changes, except that a torn record is cut off
// (torn_manifest.h). RocksDB reads the real disk, not `system`. DataLoss: the set is damaged.
Result<std::unique_ptr<mvcc::SortedFiles>> OpenRocksDbFiles(env::FileSystem& system,
                                                            const std::string& set);

}  // namespace cairn::convert
