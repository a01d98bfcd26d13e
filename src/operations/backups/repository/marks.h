// Marks: small files beside the manifests, whose names say something about a backup or a pack. Nobody
// opens them, so a member also obeys those that root has written.
#pragma once

#include <cstdint>
#include <set>
#include <string>
#include <vector>

#include "src/operations/backups/repository/repository.h"

namespace cairn::backup {

// A restore that has failed is usually repeated, so its pin lasts this long.
inline constexpr int64_t kRestorePinSeconds = int64_t{14} * 24 * 3600;

// No prune removes a pinned backup.
struct Pin {
  BackupId backup;
  uint64_t restore = 0;      // the same for each attempt; 0: `cairn repository keep`
  int64_t unix_seconds = 0;  // when that began
};

struct Marks {
  static Result<Marks> Read(const Repository& repository);

  bool IsPinned(BackupId id) const;
  bool IsKept(BackupId id) const;  // by the operator

  std::vector<Pin> pins;
  std::set<PackId> damaged;  // no new backup uses these
  std::set<BackupId> full;   // made with --full, and no later backup builds on them yet
  uint64_t distrusted = 0;   // set before 0.6.0: there is damage somewhere up to this backup
};

// The names of marks.
std::string PinMark(const Pin& pin);
std::string DamageMark(PackId pack);
std::string FullMark(BackupId id);

Status SetMark(const Repository& repository, const std::string& mark);
Status ClearMark(const Repository& repository, const std::string& mark);

// `now` is this machine's time, in seconds since 1970. NotFound: a prune was faster.
Status PinBackup(const Repository& repository, BackupId id, uint64_t restore, int64_t now);
// Also removes the pins of its earlier attempts.
Status UnpinRestore(const Repository& repository, uint64_t restore);
// Whether nothing can restore this finished backup, because no copy of its manifest opens. One that
// opens but makes no sense may be of a newer release.
bool HasLostManifest(const Repository& repository, BackupId id);
// Removes these finished backups, but none that is pinned meanwhile. Returns those that have gone.
Result<std::vector<BackupId>> RemoveUnpinned(const Repository& repository,
                                             const std::vector<BackupId>& ids);
// Removes the marks of backups that have gone, and the pins of restores that were given up.
Status ClearStaleMarks(const Repository& repository);

}  // namespace cairn::backup
