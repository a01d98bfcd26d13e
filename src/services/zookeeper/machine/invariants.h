// What must hold for ZooKeeper's tree after each entry. Only tests and simulators link this.
#pragma once

#include "src/services/zookeeper/machine/machine.h"
#include "src/store/mvcc/audit.h"

namespace cairn::zookeeper {

void CheckInvariants(mvcc::Audit& audit, const Machine& machine);

}  // namespace cairn::zookeeper
