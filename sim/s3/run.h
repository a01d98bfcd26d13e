// One simulated run with S3's clients (docs/internals/testing.md).
#pragma once

#include "sim/run.h"

namespace cairn::sim::bucket {

// The choices of the seed besides the RunOptions.
struct Settings {
  env::Duration trash_time;
  env::Duration repair_after;
  env::Duration seal_after;
  size_t memory_bytes;  // of each data port
  bool damage;          // to single copies
  bool emptied_disk;
  bool backup;  // for a while, a backup or a freeze keeps the trash
};

// Like Run.
RunResult RunS3(const RunOptions& options, const Settings& settings, bool log);

}  // namespace cairn::sim::bucket
