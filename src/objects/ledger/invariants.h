// What must hold for the ledger after each entry. Only tests and simulators link this.
#pragma once

#include <vector>

#include "proto/cairn/ledger.pb.h"
#include "src/store/lease/lessor.h"
#include "src/store/mvcc/audit.h"

namespace cairn::objects {

// These point into the records of an audit.
using OwnedLists = std::vector<const pb::SliceList*>;

// `lists`: all that records outside the ledger own.
void CheckLedgerInvariants(mvcc::Audit& audit, const pb::LedgerState& state,
                           const lease::Lessor& lessor, const OwnedLists& lists);

}  // namespace cairn::objects
