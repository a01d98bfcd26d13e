// A set of files is marked as damaged after one failed read, and that failure may pass. These
// functions repeat what has failed (docs/internals/snapshots.md#damage).
#pragma once

#include "src/base/status.h"
#include "src/cluster/member/snapshots/file_sets.h"
#include "src/env/file.h"
#include "src/store/mvcc/files/files_home.h"

namespace cairn::member {

// The mark is about a file of the set in use that could not be read, or failed its checksums.
// Reading refutes no other mark, such as that of a state that differs from the majority's.
bool DamageMayPass(const mvcc::FilesHome& home);

// Ok: the set has no mark, or it opens and the file that the mark names is whole. It changes
// nothing, and blocks while it reads that one file. The rest is left to readers and the scrubber.
Status Recheck(env::FileSystem& system, const FilesKind& kind, const mvcc::FilesHome& home);

}  // namespace cairn::member
