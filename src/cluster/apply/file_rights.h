// Which permissions open a file system. In a closed cluster, only those that begin below
// auth::kRightsRoot do, as for every other service. With etcd's users alone, and before
// kSeparateFileRights, any range that covers the file system's key does.
#pragma once

#include <string_view>

#include "src/base/status.h"
#include "src/cluster/version/versions.h"
#include "src/store/auth/directory.h"

namespace cairn::apply {

inline constexpr version::Version kSeparateFileRights = version::kSixth;

// All arguments are those of the default store.
bool KeysOpenFiles(const auth::Directory& users, const version::Versions& versions);
// `key` begins with an auth::FileSystemRight. The errors are those of Directory::MayRead.
Status MayUseFiles(const auth::Directory& users, const version::Versions& versions,
                   const auth::Caller& caller, std::string_view key, bool write);

// For the entry that agrees on kSeparateFileRights. Each role whose range of keys has opened file
// systems gets a permission for exactly those, so that nobody loses or gains a right.
void KeepFileRights(auth::Directory& users, mvcc::WriteTxn& txn);

}  // namespace cairn::apply
