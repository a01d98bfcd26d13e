// Adds a backup of a running cluster to a repository.
#pragma once

#include <cstdint>
#include <string>

#include "src/operations/backups/repository/repository.h"
#include "src/operations/backups/transfer/cluster.h"

namespace cairn::backup {

struct SaveOptions {
  uint64_t bytes_a_second = 0;  // 0: no limit
  bool full = false;            // it builds on no earlier backup
  std::string scheduled_by = {};
  uint64_t every_seconds = 0;  // of that member's schedule
};

// The result may have gaps, whose reasons are reported. After an error or a crash, the next backup
// uses most of what this one has written.
Result<Manifest> Save(Cluster& cluster, const Repository& repository, const SaveOptions& options);

}  // namespace cairn::backup
