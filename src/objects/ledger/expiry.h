// The gate for all that deletes objects, snapshots or jobs by their dates
// (docs/operating/backup.md#automatic-deletion).
#pragma once

#include "src/cluster/apply/fence.h"
#include "src/objects/ledger/ledger.h"

namespace cairn::objects {

// Restored records are as old as their backup, and the operator may want just those that have expired
// since. So nothing expires until `cairn objects resume`. Ask this before you propose a deletion.
inline bool MayDeleteByAge(const mvcc::Store& files, ClusterId cluster) {
  return !IsFrozen(ReadLedgerState(files), cluster) && !apply::IsFenced(files);
}

}  // namespace cairn::objects
