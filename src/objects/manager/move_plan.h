// MovePlan: which good copy should go to which other disk. A pure function of the records.
#pragma once

#include <absl/container/flat_hash_map.h>
#include <absl/container/inlined_vector.h>

#include <cstddef>
#include <cstdint>
#include <map>
#include <optional>
#include <vector>

#include "src/objects/ledger/placement.h"

namespace cairn::objects {

struct Move {
  uint64_t from = 0;
  uint64_t to = 0;  // 0: the other copies are enough
  uint32_t blocks = 0;
};
using Moves = std::map<uint64_t, Move>;  // by extent

class MovePlan {
 public:
  // A disk takes so many at once: it pulls one, and has the next at hand.
  static constexpr size_t kMovesToADisk = 2;

  // It takes the `running` moves as done, and keeps no reference.
  MovePlan(const NodeRecords& nodes, const Moves& running);

  // A disk that is up still has copies to give away.
  bool drains() const { return drains_; }
  // All disks that are expected are up, and have shown their files.
  bool calm() const { return calm_; }
  // Whether some extent may be better off elsewhere, for its zones or for balance.
  bool MayImprove() const;
  // There are several machines, and some sound disk has room.
  bool MaySpread() const;
  bool IsBusy(uint64_t disk) const;

  std::optional<Move> Drain(const pb::ExtentRecord& extent) const;
  // Takes a file from a machine that has several.
  std::optional<Move> Spread(const pb::ExtentRecord& extent) const;
  std::optional<Move> Improve(const pb::ExtentRecord& extent) const;

 private:
  struct Slot {
    uint64_t id = 0;
    size_t node = 0, zone = 0;
    double blocks = 0, capacity = 1;
    pb::DiskRecord::Drain drain = pb::DiskRecord::NONE;
    bool takes = false;
    uint64_t free_blocks = 0;
    size_t incoming = 0;

    double fill() const { return blocks / capacity; }
  };
  using Holders = absl::InlinedVector<const Slot*, kMaxCopies>;
  // For the disk that gets a file.
  struct Limits {
    size_t on_machine = 0, in_zone = 0;  // other holders, at most
    bool idle = false;
  };

  // The holders other than `from` that are near `place`.
  static Limits Around(const Holders& holders, const Slot& from, const Slot& place);
  // How many of that many files some machine must take.
  size_t MostOnAMachine(size_t files) const;
  bool MayDrop(const Holders& holders, const Slot& from) const;
  // The disks of the good copies, the fullest first. Empty: none of them may move now.
  Holders HoldersOf(const pb::ExtentRecord& extent) const;
  // The emptiest disk that could stand in for `from`.
  const Slot* Successor(const pb::ExtentRecord& extent, const Holders& holders, const Slot& from,
                        Limits limits) const;
  // The one that is farthest from the other holders.
  const Slot* FarthestSuccessor(const pb::ExtentRecord& extent, const Holders& holders,
                                const Slot& from, size_t most_on_machine) const;

  uint32_t wanted_;
  std::vector<size_t> staying_;      // how many disks, for each machine that stays
  size_t machines_ = 0, zones_ = 0;  // with a disk that takes copies
  bool drains_ = false, calm_ = true;
  std::vector<Slot> slots_;  // the disks that are up, the emptiest first
  absl::flat_hash_map<uint64_t, size_t> index_;
};

}  // namespace cairn::objects
