// Where copies are, and where they should be: pure functions of the ledger's records.
#pragma once

#include <cstdint>
#include <optional>
#include <vector>

#include "proto/cairn/ledger.pb.h"
#include "src/base/status.h"
#include "src/objects/extent.h"

namespace cairn::objects {

inline constexpr uint32_t kMaxCopies = 3;

using NodeRecords = std::vector<pb::NodeRecord>;  // by name

// Both are null if there is no such disk.
struct FoundDisk {
  const pb::NodeRecord* node = nullptr;
  const pb::DiskRecord* disk = nullptr;

  bool up() const { return disk != nullptr && disk->state() == pb::DiskRecord::UP; }
  // It is up, and has shown its files since.
  bool surveyed() const { return up() && disk->surveyed() == disk->turn(); }
};
FoundDisk FindDisk(const NodeRecords& nodes, uint64_t disk);
Place PlaceOf(const pb::Copy& copy, const NodeRecords& nodes);

// It may be taken out: no copy is left, but for those that it may be too broken to delete.
inline bool IsDrained(const pb::DiskRecord& disk) {
  return disk.drain() != pb::DiskRecord::NONE && disk.copies() == disk.dropped();
}
// How many blocks it could hold. Other data on its file system makes that less.
inline uint64_t CapacityOf(const pb::DiskRecord& disk) {
  return 1 + disk.blocks() + disk.free_bytes() / kBlockBytes;
}

inline bool Stays(const pb::DiskRecord& disk) {
  return disk.state() != pb::DiskRecord::REMOVED && disk.drain() != pb::DiskRecord::ORDERED;
}
// Those with a disk that no operator drains.
uint32_t CountMachines(const NodeRecords& nodes);
// How many copies of an extent a machine may have. More than 1 only if it is the only one.
uint32_t CopiesOnAMachine(const NodeRecords& nodes);
// One for each machine, or for some disks of the only machine. Within [1, kMaxCopies].
uint32_t WantedCopies(const NodeRecords& nodes);
// The `disk_copies` that a node should register with. `chosen` is the operator's number. For 0, the
// recorded number rises as far as the copies leave half of the room free.
uint32_t PlanDiskCopies(const pb::NodeRecord& started, const pb::LedgerState& state,
                        const NodeRecords& nodes, uint32_t chosen, bool shares_room);
// The first k good fragments of a stripe count as one copy, and each further one as another.
uint32_t GoodCopies(const pb::ExtentRecord& extent);
uint32_t WantedCopiesOf(const pb::ExtentRecord& extent, const NodeRecords& nodes);
inline bool HasAllCopies(const pb::ExtentRecord& extent, const NodeRecords& nodes) {
  return GoodCopies(extent) >= WantedCopiesOf(extent, nodes);
}
inline uint32_t BlocksOfEachCopy(const pb::ExtentRecord& extent) {
  return extent.has_stripe() ? extent.fragment_blocks() : extent.live_blocks();
}
uint64_t MissingCopies(const pb::LedgerState& state, const NodeRecords& nodes);
inline bool IsDead(const pb::ExtentRecord& extent) {
  return extent.session() == 0 && extent.references() == 0;
}
inline bool IsMove(const pb::Copy& copy) {
  return copy.state() == pb::Copy::PENDING && copy.replaces() != 0;
}
inline bool IsRecoding(const pb::Copy& copy) {
  return copy.state() == pb::Copy::PENDING && copy.recodes();
}
// Whether it has enough good copies without that of `disk`, and those that operators drain.
bool CanSpare(const pb::ExtentRecord& extent, const NodeRecords& nodes, uint64_t disk);
// The copies that may have blocks, the most promising first.
std::vector<pb::Copy> ReadableCopies(const pb::ExtentRecord& extent);
// Sets `chain` to their places.
void DescribeChain(const pb::ExtentRecord& extent, const NodeRecords& nodes,
                   pb::LedgerReply* reply);

// The disks of a new extent. The result is part of the log's format. ResourceExhausted, with
// Reason::kNoSpace: a machine is full. Unavailable: too few are up.
Result<std::vector<uint64_t>> ChooseChain(const pb::LedgerCommand::CreateExtent& request,
                                          const NodeRecords& nodes);
// The disk that should pull a copy of a sealed extent now, if any.
std::optional<uint64_t> PlanRepair(const pb::ExtentRecord& extent, const NodeRecords& nodes);
// What it should pull: the high bits of a fragment's generation, or 0 for a whole copy.
uint32_t FragmentToRepair(const pb::ExtentRecord& extent, const NodeRecords& nodes);
// That many disks for a conversion, as far apart as can be. Empty: there are too few now.
std::vector<uint64_t> SpreadDisks(uint32_t count, uint64_t seed, const NodeRecords& nodes);
// Whether that disk should keep the rest, if some blocks are in no copy.
bool WantsPartialCopy(const pb::ExtentRecord& extent, const NodeRecords& nodes, uint64_t disk);
// The disk that should take a backup's blocks of an extent without a good copy. Errors are as for
// ChooseChain.
Result<uint64_t> PlanRefill(const pb::ExtentRecord& extent, const NodeRecords& nodes);
// Whether its writer should seal an open extent, because a new one would have better copies.
bool ShouldRetire(const pb::ExtentRecord& extent, const NodeRecords& nodes);

}  // namespace cairn::objects
