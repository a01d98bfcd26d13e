// What must hold for a file system after each entry. Only tests and simulators link this.
#pragma once

#include "src/store/mvcc/audit.h"

namespace cairn::mount {

void CheckInvariants(mvcc::Audit& audit);

}  // namespace cairn::mount
