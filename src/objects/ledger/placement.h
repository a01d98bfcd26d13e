// Where copies are, and where they should be: pure functions of the ledger's records.
//
// One rule places copies and fragments: another zone, else another machine, else another disk. Chains
// and conversions share a machine only if the store has too few. A repair takes what there is, and
// the mover spreads the files later.
#pragma once

#include <cstdint>
#include <optional>
#include <span>
#include <vector>

#include "proto/cairn/ledger.pb.h"
#include "src/base/status.h"
#include "src/objects/extent.h"
#include "src/objects/ledger/nodes.h"

namespace cairn::objects {

inline constexpr uint32_t kMaxCopies = 3;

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
uint32_t CountDisks(const NodeRecords& nodes);
// How many copies of an extent a machine always may have. More than 1 only if it is the only one.
uint32_t CopiesOnAMachine(const NodeRecords& nodes);
// One for each machine, or for some disks of the first machine. Within [1, kMaxCopies].
uint32_t WantedCopies(const NodeRecords& nodes);
// How many good copies or fragments the machine has.
uint32_t GoodFilesOn(const pb::NodeRecord& node, const pb::ExtentRecord& extent);
// The `disk_copies` that a node should register with. `chosen` is the operator's number. For 0, the
// recorded number rises as far as the copies leave half of the room free. A second machine ends the
// rise, but takes no copy away.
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
// The same for a new stripe, as far apart as can be. Like a chain, and unlike a conversion, it takes
// no full disk, and waits for no survey. Empty: there are too few disks now.
std::vector<uint64_t> ChooseStripeDisks(uint32_t width,
                                        const pb::LedgerCommand::CreateExtent& request,
                                        const NodeRecords& nodes);
// The disk that should pull a copy of a sealed extent now, if any. It is none of `avoided`, and may
// be a full one, which has a reserve for this.
std::optional<uint64_t> PlanRepair(const pb::ExtentRecord& extent, const NodeRecords& nodes,
                                   std::span<const uint64_t> avoided = {});
// What it should pull: the high bits of a fragment's generation, or 0 for a whole copy.
uint32_t FragmentToRepair(const pb::ExtentRecord& extent, const NodeRecords& nodes);
// That many disks for a conversion, as far apart as can be. Full ones come last. Empty: there are
// too few now.
std::vector<uint64_t> SpreadDisks(uint32_t count, uint64_t seed, const NodeRecords& nodes,
                                  std::span<const uint64_t> avoided = {});
// Whether that disk should keep the rest, if some blocks are in no copy.
bool WantsPartialCopy(const pb::ExtentRecord& extent, const NodeRecords& nodes, uint64_t disk);
// The disk that should take a backup's blocks of an extent without a good copy. Unavailable: none
// is up.
Result<uint64_t> PlanRefill(const pb::ExtentRecord& extent, const NodeRecords& nodes);
// Whether its writer should seal an open extent, because a new one would have better copies.
bool ShouldRetire(const pb::ExtentRecord& extent, const NodeRecords& nodes);

}  // namespace cairn::objects
