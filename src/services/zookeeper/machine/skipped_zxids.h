// The zxids that the tree has skipped after a restore or a recovery (src/cluster/apply/skip.h).
#pragma once

#include <cstdint>
#include <string_view>

#include "src/store/mvcc/skips.h"
#include "src/store/mvcc/store.h"

namespace cairn::zookeeper {

// Like mvcc::kSkipsRecord. The tree raises its base, so the store's revisions have no gap.
inline constexpr std::string_view kSkippedZxidsRecord = "zk/skipped";

inline bool WasSkipped(const mvcc::Store& store, int64_t zxid) {
  return mvcc::EndOfSkip(mvcc::DecodeSkips(store.System(kSkippedZxidsRecord).value_or("")), zxid) !=
         0;
}

}  // namespace cairn::zookeeper
