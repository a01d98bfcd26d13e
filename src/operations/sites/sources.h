// Sources: which backups a standby follows. They are those of one site, and then those of each site
// that has taken over. All calls block.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <vector>

#include "src/operations/backups/repository/repository.h"
#include "src/operations/sites/protocol/machine.h"

namespace cairn::standby {

apply::SiteBackup SiteBackupOf(const backup::Manifest& manifest);

struct Source {
  uint64_t identity = 0;
  std::vector<uint64_t> others;  // that have backups, and have not taken over from it
};
// The site to follow. FailedPrecondition: the choice is unclear. NotFound: it has no backup.
Result<Source> ChooseSource(const backup::Repository& repository, const apply::SiteRecord& site);

class Sources {
 public:
  // Looks for further takeovers. The standby's own does not count.
  Status Refresh(const backup::Repository& repository, const apply::SiteRecord& site);
  // These need a Refresh first. The last site has the repository.
  uint64_t last() const { return sites_.back(); }
  // How many sites have had the repository since this backup was made.
  uint64_t CountSince(const backup::Manifest& manifest) const;
  // The newest backup without gaps of the last site that has one.
  Result<backup::Manifest> Newest(const backup::Repository& repository,
                                  const apply::SiteRecord& site);
  // As the last call of Newest has found it.
  const Rival& rival() const { return rival_; }
  bool Has(uint64_t identity) const;

 private:
  std::vector<uint64_t> sites_;
  Rival rival_;
  // So that a poll without news reads no manifest:
  std::optional<backup::Manifest> newest_;
  std::map<backup::BackupId, uint64_t> foreign_;  // later whole backups, with their identities
};

}  // namespace cairn::standby
