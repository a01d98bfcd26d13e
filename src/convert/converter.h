// cairn's side of cairn-convert: the sets of files that releases before 0.3 wrote with RocksDB.
// docs/reference/formats/disk.md#conversion-from-rocksdb describes them.
//
// The calls block. Each starts the program, which uses the real disk. DataLoss: the set is damaged.
#pragma once

#include <memory>
#include <string>

#include "src/env/file.h"
#include "src/store/mvcc/files/sorted_files.h"

namespace cairn::convert {

// Also true if the set is damaged, or has the draft of a conversion beside it. Starts no program.
Result<bool> IsRocksDb(env::FileSystem& system, const std::string& set);

// The program's path: beside this one, or else on PATH. FailedPrecondition says how to get it.
Result<std::string> FindConverter();

// The result takes no batches. Nothing on the disk changes, except that a torn record is cut off
// (torn_manifest.h).
Result<std::unique_ptr<mvcc::SortedFiles>> OpenOldSet(const std::string& set);

// ResourceExhausted: the disk has no room for the tables. `verify` also reads all of the set.
Status CheckConversion(const std::string& set, bool verify);

// Replaces the old files with tables (conversion.h). It takes long.
Status ConvertOldSet(const std::string& set);

}  // namespace cairn::convert
