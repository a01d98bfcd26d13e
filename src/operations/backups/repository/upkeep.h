// Checks a repository, and removes what it no longer needs. Backups may run meanwhile.
#pragma once

#include <cstdint>
#include <functional>
#include <set>
#include <string>
#include <vector>

#include "src/operations/backups/repository/repository.h"
#include "src/services/frontend/retention.h"

namespace cairn::backup {

// A backup that is silent for this long loses its hold on the cluster's bytes, and its packs.
inline constexpr int64_t kLongestSilenceSeconds = 15 * 60;
inline constexpr size_t kMostListedPacks = 1 << 18;

// A share of the packs and manifests: those whose hashes fall on an arc of a circle.
struct Slice {
  static constexpr uint32_t kCircle = 1 << 20;
  bool Has(PackId pack) const {
    const uint64_t hash = (pack.run + pack.number) * 0x9e3779b97f4a7c15 >> 44;
    return (hash - begin) % kCircle < length;
  }

  uint32_t begin = 0, length = kCircle;
};

struct Checked {
  uint64_t bytes = 0;
  std::vector<std::string> sound, damaged;  // names of backups
  std::vector<std::string> problems;        // the first ones
  Status news;                              // one of them that no mark has told before
};
// Reads every blob of every finished backup in `slice`, and the blobs that lead to these. It marks
// damaged packs, so that the next backup replaces them.
Result<Checked> Check(const Repository& repository,
                      const std::function<void(const Checked&)>& progress, Slice slice = {});

// A quick check: DataLoss if a pack with bytes of objects or files is missing, or marked as damaged.
Status FindBytes(const Repository& repository, Manifest manifest);

// The backups that need one of these packs. Without any, it reads nothing.
Result<std::set<BackupId>> NeedingAny(const Repository& repository, const std::set<PackId>& packs,
                                      const std::vector<Manifest>& backups);
// The backups that need a pack that is marked as damaged.
Result<std::set<BackupId>> KnownDamaged(const Repository& repository, const Contents& contents);

// The backups that `rule` does not keep, among those that `counts`. Each series counts by itself. A
// backup with gaps never pushes out a whole one. A damaged one pushes out none, and stays until
// there is a later sound one. So does one whose master key was lost. One whose manifest is lost goes
// then, unless it may be of a cluster that does not count. Pinned ones stay.
// Remove the result with RemoveUnpinned.
Result<std::vector<BackupId>> Expired(const Repository& repository, const frontend::Retention& rule,
                                      const std::function<bool(const Manifest&)>& counts);

// Removes abandoned backups, and the packs that no backup names. Returns how many packs. It holds
// about `most_packs` names in memory, and makes several passes for more. It marks a missing pack as
// Check does, and reports it once.
Result<uint64_t> Sweep(const Repository& repository, size_t most_packs = kMostListedPacks);

}  // namespace cairn::backup
