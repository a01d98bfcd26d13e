// Questions about a volume's past. They read the versions of its keys, so any member can answer them.
// `head` is the newest commit of `store`.
//
// Reason::kCompacted: the history no longer reaches that far. Reason::kKeyNotFound: the named commit
// is not in it. Other errors are as in records.h.
#pragma once

#include <cstdint>
#include <string>

#include "src/base/status.h"
#include "src/services/volumes/format/messages.h"
#include "src/store/mvcc/store.h"

namespace cairn::volumes {

Result<Snapshot> FindCommit(mvcc::Store& store, const Snapshot& head, const Commit& commit);
Result<Snapshot> OldestCommit(mvcc::Store& store);
// The commit that was the head at that time.
Result<Snapshot> CommitAt(mvcc::Store& store, const Snapshot& head, uint64_t time_ms);
// `base` is not the head.
Result<Snapshot> CommitAfter(mvcc::Store& store, const Snapshot& head, const Commit& base);

// Appends to an encoded Reply what turns a cache at the revision `from` into one at `to`. False: that
// would be too much, and nothing is appended.
Result<bool> AppendChanges(mvcc::Store& store, int64_t from, const Snapshot& to,
                           std::string* reply);

}  // namespace cairn::volumes
