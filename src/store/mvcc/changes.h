// The changes of the store in the order in which they were made (Store::Changes). Above the files
// revision, the windows have them in that order. At or below it, the family `revisions` lists the
// changed keys.
#pragma once

#include <cstdint>

#include "src/base/status.h"
#include "src/store/mvcc/reader.h"
#include "src/store/mvcc/store.h"

namespace cairn::mvcc {

// As Store::Changes, from `from` to the revision `to` inclusive. The caller has checked that none
// of it is compacted. DataLoss when a version is missing.
Result<Revision> ReadChanges(const ReadView& view, Revision from, int64_t to, size_t about_bytes,
                             ChangeVisitor visit, KeyFilter wanted);

}  // namespace cairn::mvcc
