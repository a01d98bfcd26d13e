// The passes of the manager's simpler jobs. Each has a file of its own.
#pragma once

#include <cstdint>
#include <string>

#include "src/objects/manager/context.h"

namespace cairn::objects {

inline Status OfExtent(uint64_t number, const Status& error) {
  return {error.code(), "extent " + std::to_string(number) + ": " + error.message()};
}

// janitor.cc: the work that needs no disk. The first also ends the holds of backups.
env::Routine<Status> PurgeTrash(ManagerContext& context, background::Job& job);
// `swept` is the count of ended sessions at the last pass that succeeded.
env::Routine<Status> ReleaseEndedSessions(ManagerContext& context, uint64_t* swept,
                                          background::Job& job);

// collector.cc: gives the space of dead blocks and dropped copies back to the disks.
env::Routine<Status> CollectGarbage(ManagerContext& context, background::Job& job);
// The same for the unswept extents: once in each interval, and while a disk is full.
env::Routine<Status> SweepGarbage(ManagerContext& context, background::Job& job);

// copier.cc: as the command BeginCopy, and then has the disk pull the copy. A failed one stays
// pending.
env::Routine<Status> CopyExtent(ManagerContext& context, uint64_t number, uint64_t disk,
                                uint64_t replaces);
// For a pull into a file of that generation, in the order in which they are asked.
std::vector<Place> SourcesOf(const pb::ExtentRecord& extent, uint32_t generation,
                             const NodeRecords& nodes);

// repairer.cc: makes the copies that are missing, for the weakest extents first.
using Repairs = env::RoutineSet<uint64_t>;  // by extent
env::Routine<Status> RepairCopies(ManagerContext& context, Repairs* repairs, background::Job& job);

// scrubber.cc: has all named blocks of all good copies read, once in each interval. Its batches are
// spread over half of that. The ledger has its place, so the next leader goes on there.
env::Routine<Status> ScrubCopies(ManagerContext& context, background::Job& job);

// old_disks.cc: the old cluster went on freeing blocks after its backup, so a copy that restored
// records call good may have holes. This has each disk with an `unread_from` read its copies once.
// Those with holes become damaged, and the refill then fetches their extents.
env::Routine<Status> ReadOldDisks(ManagerContext& context, background::Job& job);

// surveyor.cc: after a disk has come or gone, makes the records of its copies agree. A disk that is
// up lists its files for that.
struct DiskSurvey {
  pb::DiskRecord disk;
  env::Address node;
  uint64_t from = 1;  // the next extent
};
env::Routine<Status> SurveyDisk(ManagerContext& context, DiskSurvey* survey, background::Job& job);

}  // namespace cairn::objects
