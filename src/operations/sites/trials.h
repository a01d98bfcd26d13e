// Trials: finds out what a `follow` would find, before anything changes. So a mistyped one stops no
// writes, and replaces no setting. Use it on the first group's loop.
#pragma once

#include <atomic>
#include <cstdint>
#include <memory>

#include "src/env/executor.h"
#include "src/operations/backups/wiring/backup_flags.h"
#include "src/operations/sites/calls.h"

namespace cairn::standby {

class Trials {
 public:
  // Both outlive it.
  Trials(env::Executor& executor, env::FileSystem& files) : executor_(executor), files_(files) {}
  // Waits for its thread.
  ~Trials() { wanted_ = 0; }

  // The first call with an id begins the trial, and gives up an earlier one. `site` is the cluster's
  // record now. It reads all manifests, so a call's time may not suffice.
  TrialOutcome Poll(const Trial& trial, const config::BackupConfig& config,
                    const apply::SiteRecord& site);

 private:
  TrialOutcome Run(const Trial& trial, const config::BackupConfig& config,
                   apply::SiteRecord site) const;

  env::Executor& executor_;
  env::FileSystem& files_;
  std::atomic<uint64_t> wanted_ = 0;
  TrialOutcome outcome_;
  std::unique_ptr<env::Worker> worker_;
};

}  // namespace cairn::standby
