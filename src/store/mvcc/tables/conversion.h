// Converts a set of another kind into tables while it is in use. The tables are a draft in the same
// folder. Steps copy the old files in the order of their keys, and batches also write to the part
// that is copied. Then one write of the manifest makes the tables the set, and the old files go.
//
// A crash before that write leaves the old files, which are still whole. The conversion then begins
// again. It needs room for both.
#pragma once

#include <functional>
#include <memory>
#include <string>

#include "src/env/file.h"
#include "src/store/mvcc/files/sorted_files.h"
#include "src/store/mvcc/tables/options.h"

namespace cairn::mvcc::tables {

// `old` are the open files of `set`. MergeSome does the work, once `allowed` has become true. Any
// thread may call that function.
std::unique_ptr<SortedFiles> Converting(std::unique_ptr<SortedFiles> old, env::FileSystem& system,
                                        std::string set, Options options,
                                        std::function<bool()> allowed);

}  // namespace cairn::mvcc::tables
