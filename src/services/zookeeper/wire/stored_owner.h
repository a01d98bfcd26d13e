// ZooKeeper's files keep the kind of a node in its ephemeralOwner, and so does Op::kImportNode.
// Clients never see these values.
#pragma once

#include <cstdint>
#include <optional>

namespace cairn::zookeeper {

inline constexpr int64_t kMaxTtlMs = (int64_t{1} << 40) - 1;
inline constexpr int64_t kContainerOwner = INT64_MIN;
inline constexpr int64_t kTtlOwner = -(int64_t{1} << 56);  // plus the TTL

// In both functions, a TTL of 0 means a container.
inline int64_t OwnerOfTtl(int64_t ttl_ms) {
  return ttl_ms == 0 ? kContainerOwner : kTtlOwner + ttl_ms;
}

// Nothing for a persistent or an ephemeral node.
inline std::optional<int64_t> TtlOfOwner(int64_t owner) {
  if (owner == kContainerOwner) return 0;
  if (owner > kTtlOwner && owner <= kTtlOwner + kMaxTtlMs) return owner - kTtlOwner;
  return std::nullopt;
}

}  // namespace cairn::zookeeper
