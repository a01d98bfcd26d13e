// A run with mounts: real clients under model kernels, on members with gateways, disks and cleaners.
#pragma once

#include "sim/mount/program.h"
#include "sim/objects/store_run.h"
#include "src/services/mount/cleaner/parts.h"
#include "src/services/mount/client/options.h"
#include "src/services/mount/gateway/options.h"

namespace cairn::sim::fs {

// Choices of the seed.
struct Settings {
  bucket::StoreSettings store{};
  mount::GatewayOptions gateway{};
  mount::CleanerOptions cleaner{};
  mount::ClientOptions client{};
  Habits habits{};
  size_t programs = 2;  // on each mount
  // Between two faults of mounts.
  env::Duration fault_gap_max{0};
  size_t snapshots = 0;  // about so many exist at a time
};

RunResult RunMounts(const RunOptions& options, const Settings& settings, bool log);

}  // namespace cairn::sim::fs
