// A recovery gives the cluster a new identity, but the site's record and the settings count only for
// the identity that has written them. So the new log begins with commands that pass them on.
//
// The identity is written before that log. In between, the file `member/recovering` names the old one,
// so that a repetition finds the record, and no start takes the cluster for an active one.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "src/cluster/apply/settings_applier.h"
#include "src/cluster/apply/site.h"
#include "src/operations/offline/kept_state.h"
#include "src/operations/offline/offline.h"

namespace cairn::offline {

// As of the last entry that is kept.
struct KeptSite {
  // For the first group's log, after its skip.
  std::vector<std::string> CommandsFor(uint64_t identity) const;

  apply::SiteRecord record;
  NodeId fence;               // that all stores have afterwards; 0: none
  bool has_commands = false;  // the cluster's format version knows them
  // Only of a cluster that takes no writes, and has named its repository itself. It makes no backups,
  // but cannot follow or resume without them.
  std::optional<apply::SettingsRecord> settings;
  bool interrupted = false;  // an earlier recovery has not finished
};

// `state` may have stopped before `keep`. FailedPrecondition: a promotion has taken over.
Result<KeptSite> ReadKeptSite(env::Env env, const OfflineFolder& folder, const KeptState& state,
                              LogIndex keep);
// For people. Empty for a cluster that takes writes.
std::string Describe(const KeptSite& site);

// 0: the member has none.
Result<uint64_t> ReadClusterIdentity(env::Env env, const OfflineFolder& folder);
Status MarkRecovering(env::FileSystem& files, const OfflineFolder& folder, const KeptSite& site);
Status EndRecovering(env::FileSystem& files, const OfflineFolder& folder);
// Call it before a member starts.
Status CheckNotRecovering(env::FileSystem& files, const std::string& data_dir);

}  // namespace cairn::offline
