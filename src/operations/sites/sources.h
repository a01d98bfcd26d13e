// Sources: which backups a standby follows. They are those of one site, and then those of each site
// that has taken over. All calls block.
#pragma once

#include <cstdint>
#include <optional>
#include <vector>

#include "src/cluster/apply/site.h"
#include "src/operations/backups/repository/repository.h"

namespace cairn::standby {

apply::SiteBackup SiteBackupOf(const backup::Manifest& manifest);

// The identity to follow. FailedPrecondition says why none is the obvious one.
Result<uint64_t> ChooseSource(const backup::Repository& repository, const apply::SiteRecord& site);

class Sources {
 public:
  // Looks for further takeovers. The standby's own does not count.
  Status Refresh(const backup::Repository& repository, const apply::SiteRecord& site);
  // These need a Refresh first. The last site has the repository.
  uint64_t last() const { return sites_.back(); }
  // How many sites have had the repository since this backup was made.
  uint64_t CountSince(const backup::Manifest& manifest) const;
  // The newest backup without gaps of the last site that has one.
  Result<backup::Manifest> Newest(const backup::Repository& repository);

 private:
  std::vector<uint64_t> sites_;
  std::optional<backup::Manifest> newest_;  // so that a poll without news reads no manifest
};

}  // namespace cairn::standby
