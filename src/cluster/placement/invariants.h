// What must hold for the map of stores after each entry. Only tests and simulators link this.
#pragma once

#include "src/store/mvcc/audit.h"

namespace cairn::placement {

// `store` is that of the first group.
void CheckInvariants(mvcc::Audit& audit, const mvcc::Store& store);

}  // namespace cairn::placement
