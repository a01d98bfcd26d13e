// Names the objects, versions and parts whose slices are lost, or lack references.
#pragma once

#include "proto/cairn/disks.pb.h"
#include "src/objects/manager/audit.h"

namespace cairn::objects {

// `losses` has the extents with lost blocks. It adds to `report`, and waits while that has many
// objects. With `drops`, it deletes those whose bytes no known disk may have.
env::Routine<Status> CheckOwners(const ManagerContext& context, const AuditOutcomes& losses,
                                 bool drops, diskspb::CheckReport* report);

}  // namespace cairn::objects
