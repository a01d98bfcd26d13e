// Counts the files of copies that no record names, disk by disk, and may delete them.
#pragma once

#include "proto/cairn/disks.pb.h"
#include "src/objects/manager/context.h"

namespace cairn::objects {

// FailedPrecondition: the records may be older than the disks, or wrong.
Status MayDeleteOrphans(const Manager::Parts& parts);

// Adds to `report`.
env::Routine<Status> CheckOrphans(ManagerContext& context, bool deletes,
                                  diskspb::CheckReport* report);

}  // namespace cairn::objects
