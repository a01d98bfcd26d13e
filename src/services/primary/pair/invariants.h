// What must hold for the keys of pairs after each entry. Only tests and simulators link this.
#pragma once

#include "src/store/mvcc/audit.h"

namespace cairn::primary {

// The store does not enforce these rules. They hold if only pairs write those keys.
void CheckInvariants(mvcc::Audit& audit);

}  // namespace cairn::primary
