// The check of a data directory that may still have stores of RocksDB. The start that follows
// converts them, and that cannot be undone (docs/operating/versions.md).
#pragma once

#include "src/operations/offline/offline.h"

namespace cairn::cli {

// An error, with what to do: the member has stores of a release before 0.3, and they could not be
// converted. `alone`: no other member could replace a damaged state. Changes no data.
Status CheckOldStores(env::FileSystem& files, const datadir::OfflineFolder& folder, bool alone);

}  // namespace cairn::cli
