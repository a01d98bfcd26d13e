// Cards: how the clients of logins learn of a standby before it serves. The standby leaves its CA and its
// endpoints in the repository, and the followed site puts them into its trust::Record. Only clusters from
// `cairn init` do this.
//
// All calls block.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "src/cluster/trust/record.h"
#include "src/operations/sites/marks.h"
#include "src/operations/sites/site_member.h"

namespace cairn::standby {

// The standby's part, for its actor.
class CardWriter {
 public:
  explicit CardWriter(SiteMember& member) : member_(member) {}

  // Writes only if the card has changed, which it does each day.
  Status Write(backup::Cluster& cluster, const MemberView& view,
               const backup::Repository& repository, uint64_t followed);
  // Revokes here what is revoked in this backup. A site that has served before still has its clients'
  // keys, and shows them its old data.
  Status CopyRevocations(const backup::Cluster& cluster, const MemberView& view,
                         const backup::Repository& repository, const backup::Manifest& manifest);
  // The repository has changed.
  void Forget() { written_.clear(); }

 private:
  SiteMember& member_;
  std::string written_;  // the card's name
  backup::BackupId copied_;
};

// The followed site's part, for each member.
class CardReader {
 public:
  CardReader(env::FileSystem& files, SiteMember& member) : files_(files), member_(member) {}

  // It lists `place`, and opens the repository only if there is news.
  Status Read(backup::Cluster& cluster, const MemberView& view, const config::BackupConfig& config,
              backup::Place& place);

 private:
  env::FileSystem& files_;
  SiteMember& member_;
  std::vector<std::string> names_;
  std::vector<trust::Standby> standbys_;  // of those
};

}  // namespace cairn::standby
