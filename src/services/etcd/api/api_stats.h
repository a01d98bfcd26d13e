// ApiStats: counters of the services, for /metrics.
#pragma once

#include <cstdint>

#include "src/base/duration_histogram.h"
#include "src/cluster/apply/stats.h"
#include "src/env/time.h"

namespace cairn::etcd {

struct ApiStats {
  // The same bounds as etcd's: 1 ms to 8.192 s for the disk, 10 ms to 164 s for hashes.
  static constexpr auto kDiskBounds = DoublingBounds<14>(env::milliseconds(1));
  static constexpr auto kHashBounds = DoublingBounds<15>(env::milliseconds(10));
  DurationHistogram flush{kDiskBounds};
  DurationHistogram flush_wait{kDiskBounds};  // StoreStats::last_flush_wait
  DurationHistogram hash{kHashBounds};
  DurationHistogram hash_revision{kHashBounds};
  apply::Operations reads;  // that did not go through the log
  uint64_t health_success = 0;
  uint64_t health_failures = 0;
};

}  // namespace cairn::etcd
