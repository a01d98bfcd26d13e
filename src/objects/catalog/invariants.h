// What must hold for the catalog after each entry. Only tests and simulators link this.
#pragma once

#include "src/objects/ledger/invariants.h"
#include "src/store/mvcc/audit.h"

namespace cairn::objects {

// Adds the lists of objects, versions and parts to `lists`.
void CheckCatalogInvariants(mvcc::Audit& audit, const mvcc::Store& store, OwnedLists* lists);

}  // namespace cairn::objects
