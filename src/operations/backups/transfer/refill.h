// Gives a running cluster the bytes that its records name and its disks lack, from a repository.
#pragma once

#include <cstdint>
#include <string_view>

#include "src/operations/backups/repository/repository.h"
#include "src/operations/backups/transfer/cluster.h"

namespace cairn::backup {

struct Lacking {
  uint64_t first = 0;         // the first extent without a good copy; 0: there is none
  uint32_t unread_disks = 0;  // from before a restore; they may show that more is lacking
};
// Only for a restored cluster, because it has the old disks read.
Result<Lacking> FindLacking(Cluster& cluster);

struct RefillOptions {
  // Members that refill at once divide the extents, each taking those next to it.
  enum Share : uint8_t { kAll, kOwnFirst, kOwn };

  uint64_t bytes_a_second = 0;  // 0: no limit
  Share share = kAll;
  // Other manifests are read only if this one lacks a block. May be null.
  const Manifest* first = nullptr;
  // It ends only when a restored cluster has read its old disks, and has what these lacked.
  bool awaits_old_disks = false;
  // Ends the message of a loss.
  std::string_view advice = "`cairn objects drop-lost --dry-run` names what lacks them";
};

// Returns how many bytes it has sent. It takes them from any backup, and may be repeated or run twice
// at once. DataLoss: the repository lacks some, and all others are back.
Result<uint64_t> Refill(Cluster& cluster, const Repository& repository,
                        const RefillOptions& options);

}  // namespace cairn::backup
