// Copies and backups stop before they fill a disk, because all stores of a member need that.
#pragma once

#include <string>

#include "src/base/status.h"
#include "src/env/file.h"
#include "src/env/routine.h"
#include "src/services/sharding/order/order.h"
#include "src/services/sharding/reshard/options.h"

namespace cairn::sharding::reshard {

// ResourceExhausted: the disk with this folder is low on space. `self` names this member.
Status CheckRoom(env::FileSystem& files, const std::string& folder, const std::string& self,
                 const ReshardOptions& options);

// Watches the disk for as long as this copy imports, and asks the root's leader to stop if it is low.
env::Routine<> GuardRoom(ShardCopy& copy, std::string self, const ReshardOptions& options);

}  // namespace cairn::sharding::reshard
