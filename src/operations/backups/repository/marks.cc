#include "src/operations/backups/repository/marks.h"

#include <absl/strings/str_format.h>

#include <algorithm>
#include <cinttypes>
#include <cstdio>

#include "src/operations/backups/repository/choice.h"

namespace cairn::backup {
namespace {

// Comparing the whole name skips the remains of an interrupted write.
void ParseMark(const std::string& file, Marks* marks) {
  Pin pin;
  if (std::sscanf(file.c_str(), "backups/%" SCNu64 "-%" SCNx64 ".pin-%" SCNx64 "-%" SCNd64,
                  &pin.backup.number, &pin.backup.run, &pin.restore, &pin.unix_seconds) >= 2) {
    if (file == PinMark(pin)) marks->pins.push_back(pin);
    if (file == FullMark(pin.backup)) marks->full.insert(pin.backup);
  }
  PackId pack;
  if (std::sscanf(file.c_str(), "backups/damaged-%" SCNx64 "-%" SCNx32, &pack.run, &pack.number) ==
          2 &&
      file == DamageMark(pack)) {
    marks->damaged.insert(pack);
  }
  uint64_t number = 0;
  if (std::sscanf(file.c_str(), "backups/distrusted-%" SCNu64, &number) == 1)
    marks->distrusted = std::max(marks->distrusted, number);
}

// The clock for the pins of a backup, or 0 if its manifest is unreadable.
int64_t TimeForPins(const Repository& repository, const Contents& contents, BackupId id) {
  if (!contents.contains(id)) return 0;
  const Result<Manifest> pinned = repository.Read(id, contents.at(id));
  return pinned.ok() ? LatestTimeOfCluster(repository, contents, *pinned) : 0;
}

// A prune that has missed the pin has removed the copy before, and now removes only the original. So
// a new copy outlasts it. If the original is still there afterwards, no pack was ever unnamed.
Status OutrunPrune(const Repository& repository, BackupId id) {
  const Result<Manifest> manifest = repository.Read(id, kDone);
  if (!manifest.ok()) return manifest.status();
  if (Status s = repository.Write(*manifest, kCopy); !s.ok()) return s;
  const Status original = repository.Read(id, kDone).status();
  if (original.code() == StatusCode::kNotFound) (void)repository.Remove(id);
  return original;
}

}  // namespace

Result<Marks> Marks::Read(const Repository& repository) {
  const auto names = repository.ListNames();
  if (!names.ok()) return names.status();
  Marks marks;
  for (const std::string& name : *names) ParseMark("backups/" + name, &marks);
  return marks;
}

bool Marks::IsPinned(BackupId id) const { return std::ranges::count(pins, id, &Pin::backup) > 0; }

bool Marks::IsKept(BackupId id) const {
  return std::ranges::any_of(pins,
                             [id](const Pin& pin) { return pin.backup == id && pin.restore == 0; });
}

std::string PinMark(const Pin& pin) {
  return FileOf(pin.backup, kDone) + absl::StrFormat(".pin-%x-%d", pin.restore, pin.unix_seconds);
}

std::string DamageMark(PackId pack) {
  return absl::StrFormat("backups/damaged-%016x-%08x", pack.run, pack.number);
}

std::string FullMark(BackupId id) { return FileOf(id, kDone) + ".full"; }

Status SetMark(const Repository& repository, const std::string& mark) {
  return repository.Explain(repository.place().Put(mark, "\n"));
}

Status ClearMark(const Repository& repository, const std::string& mark) {
  return repository.Explain(repository.place().Remove(mark));
}

Status PinBackup(const Repository& repository, BackupId id, uint64_t restore, int64_t now) {
  const Result<Contents> contents = repository.List();
  if (!contents.ok()) return contents.status();
  // The clock of a new machine may be far behind.
  const Pin pin{id, restore,
                restore == 0 ? 0 : std::max(now, TimeForPins(repository, *contents, id))};
  if (Status s = SetMark(repository, PinMark(pin)); !s.ok()) return s;
  if (repository.Read(id, kCopy).ok()) return OkStatus();
  if (Status s = OutrunPrune(repository, id); s.code() != StatusCode::kNotFound) return s;
  return repository.Explain({StatusCode::kNotFound, "the backup " + std::to_string(id.number) +
                                                        " has just been removed; take another"});
}

Status UnpinRestore(const Repository& repository, uint64_t restore) {
  const Result<Marks> marks = Marks::Read(repository);
  if (!marks.ok()) return marks.status();
  for (const Pin& pin : marks->pins) {
    if (pin.restore != restore) continue;
    if (Status s = ClearMark(repository, PinMark(pin)); !s.ok()) return s;
  }
  return OkStatus();
}

bool HasLostManifest(const Repository& repository, BackupId id) {
  bool damaged = false;
  for (const Stage stage : {kDone, kCopy}) {
    const StatusCode code =
        repository.ReadFile(FileOf(id, stage), repository.cipher()).status().code();
    if (code != StatusCode::kDataLoss && code != StatusCode::kNotFound) return false;
    damaged |= code == StatusCode::kDataLoss;
  }
  return damaged;
}

// A prune removes the copy, and then looks for a pin. PinBackup does the reverse, so one of the two
// sees the other.
Result<std::vector<BackupId>> RemoveUnpinned(const Repository& repository,
                                             const std::vector<BackupId>& ids) {
  Contents chosen;
  for (const BackupId id : ids) chosen[id].has[kDone] = true;
  const Result<std::vector<Manifest>> manifests = repository.ReadFinished(chosen);
  if (!manifests.ok()) return manifests.status();
  for (const Manifest& each : *manifests) {
    if (Status s = repository.place().Remove(FileOf(each.id, kCopy)); !s.ok())
      return repository.Explain(s);
  }
  const Result<Marks> marks = Marks::Read(repository);
  if (!marks.ok()) return marks.status();
  std::vector<BackupId> removed;
  for (const Manifest& each : *manifests) {
    const bool pinned = marks->IsPinned(each.id);
    const Status status =
        pinned ? repository.Write(each, kCopy) : repository.Remove(each.id, kCopy);
    if (!status.ok()) return status;
    if (!pinned) removed.push_back(each.id);
    chosen.erase(each.id);
  }
  for (const auto& [id, stages] : chosen) {
    if (marks->IsPinned(id) || !HasLostManifest(repository, id)) continue;
    if (Status s = repository.Remove(id); !s.ok()) return s;
    removed.push_back(id);
  }
  std::ranges::sort(removed);
  return removed;
}

// A mark is younger than its backup, so the marks are listed first.
Status ClearStaleMarks(const Repository& repository) {
  const Result<Marks> marks = Marks::Read(repository);
  if (!marks.ok() || (marks->pins.empty() && marks->full.empty())) return marks.status();
  const Result<Contents> contents = repository.List();
  if (!contents.ok()) return contents.status();
  for (const Pin& pin : marks->pins) {
    const bool given_up =
        pin.restore != 0 &&
        pin.unix_seconds <= TimeForPins(repository, *contents, pin.backup) - kRestorePinSeconds;
    if (contents->contains(pin.backup) && !given_up) continue;
    if (Status s = ClearMark(repository, PinMark(pin)); !s.ok()) return s;
  }
  for (const BackupId id : marks->full) {
    if (contents->contains(id)) continue;
    if (Status s = ClearMark(repository, FullMark(id)); !s.ok()) return s;
  }
  return OkStatus();
}

}  // namespace cairn::backup
