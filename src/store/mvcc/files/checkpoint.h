// Makes the second set of files for Store::Checkpoint, and reads what it contains.
#pragma once

#include <string>

#include "src/store/mvcc/files/sorted_files.h"
#include "src/store/mvcc/store.h"

namespace cairn::mvcc {

// Runs on the thread that writes batches. Errors are those of the files.
Result<Store::CheckpointInfo> MakeCheckpoint(SortedFiles& files, const std::string& folder,
                                             const std::string& system_key);

}  // namespace cairn::mvcc
