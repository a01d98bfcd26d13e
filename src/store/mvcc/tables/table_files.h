// TableFiles: SortedFiles as runs of sorted tables, on env::FileSystem. Members and the simulator
// run this same code. docs/internals/store.md explains it, and
// docs/reference/formats/disk.md#tables has the bytes.
#pragma once

#include <memory>
#include <string>
#include <string_view>

#include "src/env/file.h"
#include "src/store/mvcc/files/sorted_files.h"
#include "src/store/mvcc/tables/options.h"

namespace cairn::mvcc::tables {

class Folder;

// The last words of a DataLoss that Verify would not find.
inline constexpr std::string_view kDespiteChecksums = "although the checksums are right";

// `set` is created if missing. DataLoss: the manifest is damaged, or a file that it names is missing
// or has another size. `system` is also env::BulkFiles, and outlives the result.
Result<std::unique_ptr<SortedFiles>> Open(env::FileSystem& system, const std::string& set,
                                          const Options& options = SmallOptions());
// Changes no file, so others may read them at the same time. They take neither batches nor merges.
Result<std::unique_ptr<SortedFiles>> OpenToRead(env::FileSystem& system, const std::string& set,
                                                const Options& options = SmallOptions());
// The same over a folder that is open to be written.
std::unique_ptr<SortedFiles> FilesIn(std::unique_ptr<Folder> folder);

// The set has a manifest. Then it is one of tables, whatever else is in its folder.
bool IsIn(env::FileSystem& system, const std::string& set);

}  // namespace cairn::mvcc::tables
