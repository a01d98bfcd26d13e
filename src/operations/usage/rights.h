// The rows that a user may see, and their owners. Both follow from the permissions of the cluster's
// users, so nothing records them.
#pragma once

#include <vector>

#include "src/cluster/version/versions.h"
#include "src/operations/usage/calls.h"
#include "src/store/auth/directory.h"

namespace cairn::usage {

// A user sees a row if it may read all of that thing, and of the owners only its own roles. Without
// a `viewer`, all is seen. `users` and `versions` are the default store's.
std::vector<UsageRow> RowsFor(const auth::Caller* viewer, const std::vector<UsageRow>& all,
                              const auth::Directory& users, const version::Versions& versions);

}  // namespace cairn::usage
