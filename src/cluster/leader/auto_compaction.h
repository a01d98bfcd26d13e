// Settings for automatic compaction: how much history to keep
// (src/cluster/leader/auto_compactor.h).
#pragma once

#include <cstdint>

#include "src/env/time.h"

namespace cairn::leader {

// At most one of the two may be set. If neither is, everything is kept.
struct AutoCompaction {
  env::Duration period{0};
  int64_t keep_revisions = 0;
  bool on() const { return period > env::Duration(0) || keep_revisions > 0; }
  friend bool operator==(const AutoCompaction&, const AutoCompaction&) = default;
};

}  // namespace cairn::leader
