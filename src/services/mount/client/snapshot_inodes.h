// SnapshotInodes: the numbers that a mount gives to the inodes of snapshots. They differ from all live
// ones, and stay the same while it runs. Only the kernel and the client know them.
//
// Such a number has the highest bit, and keeps the inode's counter. The bits between stand for the
// snapshot and the creator's session. So memory grows with those pairs, and not with the inodes.
#pragma once

#include <cstdint>
#include <map>
#include <string_view>
#include <utility>
#include <vector>

#include "src/services/mount/wire/frames.h"

namespace cairn::mount {

// In the root, unless that has a real entry of this name.
inline constexpr std::string_view kSnapshotsName = ".snapshots";

// Also true of wire::kSnapshotsIno.
constexpr bool IsInSnapshot(Ino ino) { return ino.value >= wire::kSnapshotsIno.value; }

class SnapshotInodes {
 public:
  // An inode as members name it. Snapshot 0 is the live tree.
  struct Stored {
    uint64_t snapshot = 0;
    Ino ino{};
  };

  Ino ToLocal(uint64_t snapshot, Ino ino) {
    if (snapshot == 0) return ino;
    const auto [at, added] = places_.try_emplace({snapshot, CreatorOf(ino)}, origins_.size());
    if (added) origins_.push_back(at->first);
    return MakeIno(SessionId(kFirst + at->second), CounterOf(ino));
  }
  Stored ToStored(Ino ino) const {
    if (ino <= wire::kSnapshotsIno) return {0, ino};
    const Origin& origin = origins_.at(CreatorOf(ino).value - kFirst);
    return {origin.first, MakeIno(origin.second, CounterOf(ino))};
  }

 private:
  using Origin = std::pair<uint64_t, SessionId>;
  static constexpr uint64_t kFirst = CreatorOf(wire::kSnapshotsIno).value + 1;
  static uint64_t CounterOf(Ino ino) { return ino.value & ((uint64_t{1} << kInoCounterBits) - 1); }

  std::map<Origin, uint64_t> places_;
  std::vector<Origin> origins_;
};

}  // namespace cairn::mount
