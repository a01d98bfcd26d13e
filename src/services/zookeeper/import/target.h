// How an import begins and ends in Cairn, whatever its source is.
#pragma once

#include "src/services/zookeeper/import/side.h"

namespace cairn::zookeeper::importing {

// A server turns away clients that have seen a higher zxid than its own. Until all have switched,
// the source goes on counting: the upper half of its zxid rises with each election.
int64_t ZxidAbove(int64_t zxid);

// A restore skips this many more zxids, so that a later restore of the same file begins above those
// that the earlier one has given out. It grows by a million a second, which no tree's zxid does.
int64_t ZxidsSkippedAt(int64_t unix_nanos);

// Both raise the target's zxid well above that of the source.
Status BeginImport(Side& target, int64_t source_zxid, int64_t skipped = 0);
Status EndImport(Side& target, int64_t source_zxid);

}  // namespace cairn::zookeeper::importing
