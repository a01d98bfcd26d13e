// Reads the database of an etcd that may be running. It writes nothing and takes no lock.
//
// bbolt never overwrites a page of its newest transaction. So if the same transaction is the newest
// before and after a read, that read has seen one whole state.
#pragma once

#include <absl/functional/function_ref.h>

#include <string>

#include "src/base/status.h"
#include "src/env/file.h"
#include "src/services/etcd/bolt/reader.h"

namespace cairn::etcd::migration {

// False: etcd has changed the file meanwhile, so whatever `read` has found is worthless.
Result<bool> ReadLiveDatabase(env::FileSystem& files, const std::string& path,
                              absl::FunctionRef<Status(const bolt::Reader&)> read);

}  // namespace cairn::etcd::migration
