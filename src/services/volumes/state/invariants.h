// What must hold for a volume after each entry. Only tests and simulators link this.
#pragma once

#include "src/services/volumes/state/machine.h"
#include "src/store/mvcc/audit.h"

namespace cairn::volumes {

void CheckInvariants(mvcc::Audit& audit, const mvcc::Store& store, const Machine& machine);

}  // namespace cairn::volumes
