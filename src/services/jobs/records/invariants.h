// What must hold for the records of jobs after each entry. Only tests and simulators link this.
#pragma once

#include "src/objects/ledger/invariants.h"
#include "src/store/mvcc/audit.h"

namespace cairn::jobs {

// Adds the lists of inputs, outputs and logs to `lists`.
void CheckInvariants(mvcc::Audit& audit, objects::OwnedLists* lists);

}  // namespace cairn::jobs
