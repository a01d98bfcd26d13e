// Gives a running cluster the bytes that its records name and its disks lack, from a repository.
#pragma once

#include <cstdint>

#include "src/services/backup/repository/repository.h"
#include "src/services/backup/transfer/cluster.h"

namespace cairn::backup {

// The number of the first extent without a good copy. 0: there is none.
Result<uint64_t> FirstLacking(Cluster& cluster);

struct RefillOptions {
  // Members that refill at once divide the extents, each taking those next to it.
  enum Share : uint8_t { kAll, kOwnFirst, kOwn };

  uint64_t bytes_a_second = 0;  // 0: no limit
  Share share = kAll;
  // Other manifests are read only if this one lacks a block. May be null.
  const Manifest* first = nullptr;
};

// Returns how many bytes it has sent. It takes them from any backup, and may be repeated or run twice
// at once. DataLoss: the repository lacks some, and all others are back.
Result<uint64_t> Refill(Cluster& cluster, const Repository& repository,
                        const RefillOptions& options);
inline Result<uint64_t> Refill(Cluster& cluster, const Repository& repository,
                               uint64_t bytes_a_second) {
  return Refill(cluster, repository, RefillOptions{bytes_a_second});
}

}  // namespace cairn::backup
