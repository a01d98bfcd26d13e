// The state machine of the store `files`. It applies the catalog's command and passes the others
// on, to the ledger or to apply::CommonApplier.
#pragma once

#include <memory>

#include "src/base/status.h"
#include "src/cluster/apply/kind_applier.h"
#include "src/store/alarm/alarms.h"
#include "src/store/lease/lessor.h"
#include "src/store/mvcc/store.h"

namespace cairn::auth {
class Directory;
}

namespace cairn::objects {

class Ledger;

// For member::StoreKind::make. The arguments outlive the machine.
Result<std::unique_ptr<apply::KindApplier>> NewMachine(mvcc::Store& store, lease::Lessor& lessor,
                                                       alarm::Alarms& alarms);

// For a service that puts its own machine in front of one from NewMachine, and keeps records in the
// same store. Its keys must begin with a letter of their own.
Ledger& LedgerOf(apply::KindApplier& machine);
// The store's users. Set it before the first entry.
auth::Directory*& DirectoryOf(apply::KindApplier& machine);

}  // namespace cairn::objects
