// Sends a store only those of the cluster's users and roles that have changed:
// docs/internals/store.md#users.
#pragma once

#include <string>

#include "src/store/auth/directory.h"

namespace cairn::auth {

// `copy` comes from Directory::CopyFor, and `store` is a replica of the group that it is for. The
// result has the same effect in Directory::TakeCopy while the group has this replica's copy, and
// none after that. It is `copy` itself if there is nothing to compare. Needs format version 7.
std::string OnlyChangesOf(std::string copy, const Directory& store);

}  // namespace cairn::auth
