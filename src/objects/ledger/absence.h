// What the absence of a disk means for its copies: pure functions of the records.
//
// A disk has up to a million copies, and usually returns within minutes. So their records stay GOOD,
// and readers derive AWAY from the disk's state. The ledger writes it only when it changes a record
// anyway, or when a repair must find the extent. Each disk's `tallies` stand for the rest. All this
// begins with the command `share_machines`; until then, a survey writes each record.
#pragma once

#include <cstdint>
#include <vector>

#include "src/objects/ledger/nodes.h"

namespace cairn::objects {

// Makes the good copies on disks that are not up AWAY.
void NoteAbsences(const NodeRecords& nodes, pb::ExtentRecord* extent);
// Sets what its `stripe` or `spread` says of the good copies.
void Remeasure(const NodeRecords& nodes, pb::ExtentRecord* extent);
// Under which of its disks' tallies it counts.
pb::Stripe TallyOf(const pb::ExtentRecord& extent);

// It is only away, and neither draining nor failing. So repairs wait for it.
inline bool IsAwaited(const pb::DiskRecord& disk) {
  return disk.state() == pb::DiskRecord::AWAY && disk.drain() == pb::DiskRecord::NONE;
}
// One machine is up, and another is awaited. No repair doubles a last copy then.
bool HasOneMachineLeft(const NodeRecords& nodes);
// For a disk that is not up: whether the record of this extent must say so.
bool MustRecordAbsence(pb::ExtentRecord extent, const pb::DiskRecord& disk,
                       const NodeRecords& nodes);
// Whether the tallies prove that none must, so that its survey need not read them.
bool NoRecordNeedsAbsence(const pb::DiskRecord& disk, const NodeRecords& nodes);

// The extents of one tally whose records lack an absence.
struct UnrecordedAbsence {
  // They are at least this strong. It is exact if one machine is away, and has one file of each.
  pb::Stripe left;
  uint64_t copies = 0;  // that are away
};
std::vector<UnrecordedAbsence> FindUnrecordedAbsences(const NodeRecords& nodes);

}  // namespace cairn::objects
