// Converts a set of another kind into tables. They are a draft in the same folder, until one write
// of the manifest makes them the set. A crash or an error before that write leaves the old files,
// which are still whole. See docs/reference/formats/disk.md#tables.
#pragma once

#include <memory>
#include <string>

#include "src/env/file.h"
#include "src/store/mvcc/files/sorted_files.h"
#include "src/store/mvcc/tables/options.h"

namespace cairn::convert {

// ResourceExhausted, with what is needed: the disk of `set` cannot hold tables beside `old`.
Status CheckRoomToConvert(const mvcc::SortedFiles& old, env::FileSystem& system,
                          const std::string& set);

// `old` are the open files of `set`. Returns its open tables, and the old files are gone then. It
// takes long. DataLoss: the old files are damaged.
Result<std::unique_ptr<mvcc::SortedFiles>> Convert(std::unique_ptr<mvcc::SortedFiles> old,
                                                   env::FileSystem& system, const std::string& set,
                                                   const mvcc::tables::Options& options);

}  // namespace cairn::convert
