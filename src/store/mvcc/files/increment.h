// Increment: everything that a store's files hold above a revision, as a separate set of sorted
// files. It is for a member that has everything up to that revision.
// docs/reference/formats/disk.md, "Increments", describes the format.
//
// There is no increment if anything above that revision is compacted. The files may then hold no
// trace of a key that was deleted since, and the member would keep the key.
//
// These functions may run on any one thread, where they read and write the files. Errors are those
// of the files.
#pragma once

#include <atomic>
#include <cstdint>

#include "src/base/status.h"
#include "src/store/mvcc/files/sorted_files.h"

namespace cairn::mvcc {

struct IncrementOptions {
  int64_t since = 0;        // the receiver has everything up to this revision
  uint64_t most_bytes = 0;  // a larger increment would be useless
};

// Makes an increment of `whole`, which must not change meanwhile, in the empty files `to`. False:
// there is none, because too much is compacted or it would be too large. The contents of `to` are
// useless then. Returns Cancelled soon after `stop` has become true.
Result<bool> MakeIncrement(SortedFiles& whole, const IncrementOptions& options,
                           const std::atomic<bool>& stop, SortedFiles& to);

// Brings `files` to the state from which `increment` was made. No store may use them yet, and they
// may hold more than the increment requires. This takes several steps, so an error leaves them
// between two states.
//
// FailedPrecondition: they hold too little, or are already as far as the increment. Returns
// Cancelled soon after `stop` has become true.
Status AddIncrement(SortedFiles& increment, const std::atomic<bool>& stop, SortedFiles& files);

}  // namespace cairn::mvcc
