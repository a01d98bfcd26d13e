#include "src/config/descriptors.h"

#include <algorithm>

namespace cairn::config {
namespace {

constexpr uint64_t kMostClients = 65536;
constexpr uint64_t kMostMetrics = 256;
constexpr uint64_t kMostStoreFiles = 512;
constexpr uint64_t kMostForNamedStores = 65536;
// Peers (up to 64 that have not identified themselves, and four connections for each member), the
// log's segments, the store's temporary files, snapshots and listeners.
constexpr uint64_t kMostForTheRest = 512;
constexpr uint64_t kLeastForTheRest = 96;  // an idle member without peers uses about half of this

}  // namespace

// A small limit is divided in proportion.
Descriptors ShareDescriptors(uint64_t limit) {
  if (limit == 0) limit = UINT64_MAX;
  const uint64_t store = std::min(kMostStoreFiles, limit / 4);
  const uint64_t rest =
      std::max(std::min(kMostForTheRest, limit / 4), std::min(kLeastForTheRest, limit / 2));
  const uint64_t metrics = std::min(kMostMetrics, limit / 32);
  const uint64_t clients = std::min(kMostClients, limit - store - rest - metrics);
  // Named stores get what nobody else may use: half for their tables, half for their other files.
  const uint64_t more =
      std::min(kMostForNamedStores, (limit - store - rest - metrics - clients) / 2);
  return {static_cast<size_t>(clients), static_cast<size_t>(metrics),
          static_cast<int>(store + more)};
}

}  // namespace cairn::config
