// Checks a repository, and removes what it no longer needs. Backups may run meanwhile.
#pragma once

#include <cstdint>
#include <functional>
#include <string>
#include <vector>

#include "src/services/backup/repository/repository.h"
#include "src/services/common/retention.h"

namespace cairn::backup {

// A backup that is silent for this long loses its hold on the cluster's bytes, and its packs.
inline constexpr int64_t kLongestSilenceSeconds = 15 * 60;
inline constexpr size_t kMostListedPacks = 1 << 18;

struct Checked {
  uint64_t bytes = 0;
  std::vector<std::string> sound, damaged;  // names of backups
  std::vector<std::string> problems;        // the first ones
};
// Reads every blob of every finished backup. After new damage, the next backup is a full one.
Result<Checked> Check(const Repository& repository,
                      const std::function<void(const Checked&)>& progress);

// A quick look: DataLoss if a pack with bytes of objects or files is missing.
Status FindBytes(const Repository& repository, Manifest manifest);

// The backups that `rule` does not keep, among those that `counts`. Each series counts by itself. A
// backup with gaps never pushes out a whole one. After damage, all stay until there is a new one.
Result<std::vector<BackupId>> Expired(const Repository& repository, const frontend::Retention& rule,
                                      const std::function<bool(const Manifest&)>& counts);

// Removes abandoned backups, and the packs that no backup names. Returns how many packs. It holds
// about `most_packs` names in memory, and makes several passes for more. A missing pack is damage,
// as for Check.
Result<uint64_t> Sweep(const Repository& repository, size_t most_packs = kMostListedPacks);

}  // namespace cairn::backup
