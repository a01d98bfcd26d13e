// The first state of a group that keeps only the leases, users and alarms of a store, and the ids of
// their requests.
#pragma once

#include "src/base/status.h"
#include "src/store/mvcc/codec.h"
#include "src/store/mvcc/files/sorted_files.h"

namespace cairn::etcd::restore {

// Fills the empty `to`. It gets the revisions and the last entry of `from`. The call blocks.
// `skips`: it is marked for a skip (src/cluster/apply/skip.h).
Status CopyWithoutKeys(mvcc::SortedFiles& from, mvcc::SortedFiles& to, bool skips);

}  // namespace cairn::etcd::restore
