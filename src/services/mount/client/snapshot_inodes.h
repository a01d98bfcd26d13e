// SnapshotInodes: the numbers that a mount gives to the inodes of snapshots. Only the kernel and the
// client know them. A mount of one snapshot shows the stored numbers.
//
// Below `.snapshots` they have the highest bit, so they differ from all live ones. An NFS handle has only
// this number and a generation, and may come back to another mount. So the number holds all that names
// the inode, without leading zeros:
//
//     1 0 | bits of the snapshot (5) | bits of the session (5) | counter, session, snapshot (52)
//
// In the rare case that this does not fit, a table of the mount stands for the snapshot and the session.
// Another mount may have another pair in that place, but the generation then differs.
//
//     1 1 | place in the table (26) | counter (36)
#pragma once

#include <bit>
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

  // The snapshot that is mounted, or 0.
  uint64_t mounted() const { return mounted_; }
  void SetMounted(uint64_t snapshot) { mounted_ = snapshot; }
  // Then the members know no lock of it.
  bool IsFrozen(Ino ino) const { return mounted_ != 0 || ino > wire::kSnapshotsIno; }

  Ino ToLocal(uint64_t snapshot, Ino ino) {
    if (snapshot == mounted_) return ino;
    const uint64_t session = CreatorOf(ino).value, counter = Low(ino.value, kInoCounterBits);
    const uint64_t snapshot_bits = std::bit_width(snapshot), session_bits = std::bit_width(session);
    if (snapshot_bits >> kWidthBits == 0 &&
        snapshot_bits + session_bits + std::bit_width(counter) <= kPackedBits) {
      return Ino(wire::kSnapshotsIno.value |
                 (snapshot_bits << kWidthBits | session_bits) << kPackedBits |
                 (counter << session_bits | session) << snapshot_bits | snapshot);
    }
    const auto [at, added] = places_.try_emplace({snapshot, CreatorOf(ino)}, origins_.size());
    if (added) origins_.push_back(at->first);
    return Ino(kInTable | at->second << kInoCounterBits | counter);
  }

  // It takes any number. One that ToLocal cannot have given leads to no inode.
  Stored ToStored(Ino ino) const {
    if (ino <= wire::kSnapshotsIno) return {mounted_, ino};
    if (mounted_ != 0) return {};
    if (ino.value >= kInTable) {
      const uint64_t place = (ino.value - kInTable) >> kInoCounterBits;
      if (place >= origins_.size()) return {};
      return {origins_[place].first,
              MakeIno(origins_[place].second, Low(ino.value, kInoCounterBits))};
    }
    const uint64_t snapshot_bits = Low(ino.value >> (kPackedBits + kWidthBits), kWidthBits);
    const uint64_t session_bits = Low(ino.value >> kPackedBits, kWidthBits);
    const uint64_t rest = Low(ino.value, kPackedBits) >> snapshot_bits;
    return {Low(ino.value, snapshot_bits),
            MakeIno(SessionId(Low(rest, session_bits)), rest >> session_bits)};
  }

 private:
  using Origin = std::pair<uint64_t, SessionId>;
  static constexpr uint64_t kWidthBits = 5, kPackedBits = 52;
  static constexpr uint64_t kInTable = uint64_t{3} << 62;
  static uint64_t Low(uint64_t number, uint64_t bits) {
    return number & ((uint64_t{1} << bits) - 1);
  }

  uint64_t mounted_ = 0;
  std::map<Origin, uint64_t> places_;
  std::vector<Origin> origins_;
};

}  // namespace cairn::mount
