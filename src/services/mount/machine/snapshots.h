// Snapshots: takes and removes them, and keeps the versions of records that they need (view.h).
#pragma once

#include <absl/functional/function_ref.h>

#include <cstddef>
#include <cstdint>
#include <map>
#include <string_view>

#include "src/services/mount/machine/commands.h"
#include "src/services/mount/machine/metadata.h"

namespace cairn::mount {

// One frame lists them all.
inline constexpr size_t kMaxSnapshots = 1000;
// The rest is left for snapshots that are taken by hand.
inline constexpr size_t kMaxScheduled = kMaxSnapshots - 100;

class Snapshots {
 public:
  explicit Snapshots(Metadata& metadata) : metadata_(metadata) {}

  Status Load();

  // By their numbers, which rise from 1 and are never reused.
  const std::map<uint64_t, Snapshot>& all() const { return all_; }
  // 0: there is none of that name.
  uint64_t NumberOf(std::string_view name) const;
  // 0: none does.
  uint64_t OldestThatGivesWay() const;
  const SnapshotState& state() const { return state_; }

  Status Take(const cmd::TakeSnapshot& take);
  void Remove(uint64_t number);  // it must exist
  void SetSchedule(const cmd::SetSchedule& set);
  // Deletes some versions that no snapshot reads. `release` gets those of chunks, with the chunk's key.
  void Prune(absl::FunctionRef<void(std::string_view, const Chunk&)> release);

  // Call it before the record changes, or `goes`. Returns whether it has saved a version.
  bool Preserve(std::string_view key, bool goes);
  // As Metadata::ChangeSubtree, for a change of the path or the quota.
  Subtree& RedefineSubtree(Ino top);

 private:
  void SaveState() { metadata_.Put(KeyOf(Table::kSnapshotState), state_); }

  Metadata& metadata_;
  std::map<uint64_t, Snapshot> all_;
  SnapshotState state_;
};

}  // namespace cairn::mount
