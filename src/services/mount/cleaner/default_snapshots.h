// The snapshots that nobody has asked for. A new file system gets their schedule, and they give way
// before they cost a write its room: docs/internals/mount.md#default-snapshots.
#pragma once

#include <cstdint>

#include "src/objects/ledger/nodes.h"
#include "src/services/mount/cleaner/parts.h"

namespace cairn::mount {

// Await it before the command that first opens the file system. It may be repeated, and does nothing
// before kDefaultScheduleVersion. The references outlive the routine.
env::Routine<Status> BeginDefaultSchedule(member::HostView& host, member::StoreCopy& copy,
                                          env::Time deadline);

// Whether the disks need the room of snapshots that alone keep so many bytes.
bool DisksNeedRoom(const objects::NodeRecords& nodes, uint64_t held_bytes);

// Removes those that must give way, the oldest first. Each member runs it, because only it knows the
// room of its data directory.
env::Routine<Status> MakeSnapshotsGiveWay(const CleanerParts& parts, background::Job& job);

}  // namespace cairn::mount
