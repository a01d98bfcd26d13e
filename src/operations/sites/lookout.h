// Lookout: stops a cluster's writes when another site has taken its repository over. Each member has
// one, because only some may reach the repository. It has a thread of its own, because a hand-over's
// backup may keep the SiteJob busy for hours. It also reads the standbys' cards.
//
// Pass blocks. The other calls are for any thread.
#pragma once

#include <atomic>
#include <cstdint>
#include <memory>

#include "src/env/guarded.h"
#include "src/env/log_limit.h"
#include "src/operations/backups/wiring/backup_flags.h"
#include "src/operations/backups/wiring/member_job.h"
#include "src/operations/sites/cards.h"
#include "src/operations/sites/site_member.h"

namespace cairn::standby {

class Lookout {
 public:
  // Both outlive it.
  Lookout(env::FileSystem& files, SiteMember& member) : files_(files), member_(member) {}

  void Use(const config::BackupConfig& config);
  // How often it has seen that nobody has taken over.
  uint64_t looks() const { return looks_; }
  Status Pass(backup::Cluster& cluster, backup::MemberJob::Turn& turn);

 private:
  Status Look(backup::Cluster& cluster, const config::BackupConfig& config, uint64_t identity);
  Status Stop(backup::Cluster& cluster, const config::BackupConfig& config, uint64_t identity);
  void ReadCards(backup::Cluster& cluster, const MemberView& view);

  env::FileSystem& files_;
  SiteMember& member_;
  env::Guarded<std::shared_ptr<const config::BackupConfig>> wanted_;
  std::atomic<uint64_t> looks_ = 0;
  std::shared_ptr<const config::BackupConfig> config_;
  std::unique_ptr<backup::Place> place_;  // a look needs no key
  CardReader cards_{files_, member_};
  env::LogLimit warnings_;
};

}  // namespace cairn::standby
