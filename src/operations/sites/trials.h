// Trials: finds out what a `follow` would find, before anything changes. So a mistyped one stops no
// writes, and replaces no setting. Use it on the first group's loop.
#pragma once

#include <atomic>
#include <cstdint>
#include <deque>
#include <memory>
#include <utility>

#include "src/env/executor.h"
#include "src/operations/backups/wiring/backup_flags.h"
#include "src/operations/sites/calls.h"

namespace cairn::standby {

class Trials {
 public:
  // Both outlive it.
  Trials(env::Executor& executor, env::FileSystem& files) : executor_(executor), files_(files) {}
  // Waits for its thread.
  ~Trials() { stops_ = true; }

  // The first call with an id begins the trial. `site` is the cluster's record now.
  // It reads all manifests, so a call's time may not suffice.
  TrialOutcome Poll(const Trial& trial, const config::BackupConfig& config,
                    const apply::SiteRecord& site);

 private:
  TrialOutcome Run(const Trial& trial, config::BackupConfig config, apply::SiteRecord site) const;

  env::Executor& executor_;
  env::FileSystem& files_;
  std::atomic<bool> stops_ = false;
  std::deque<std::pair<uint64_t, TrialOutcome>> recent_;  // by id, the oldest first
  std::unique_ptr<env::Worker> worker_;
};

}  // namespace cairn::standby
