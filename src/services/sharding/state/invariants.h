// What must hold for a root and its shards after each entry. Only tests and simulators link this.
#pragma once

#include "src/services/sharding/state/root_machine.h"
#include "src/services/sharding/state/shard_machine.h"
#include "src/store/mvcc/audit.h"

namespace cairn::sharding {

void CheckInvariants(mvcc::Audit& audit, const RootMachine& root);
void CheckInvariants(mvcc::Audit& audit, const ShardMachine& shard);

}  // namespace cairn::sharding
