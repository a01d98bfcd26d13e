// What must hold for keys, leases and users after each entry. Only tests and simulators link this.
#pragma once

#include "src/store/auth/directory.h"
#include "src/store/lease/lessor.h"
#include "src/store/mvcc/audit.h"

namespace cairn::etcd {

// Every kind of store has these parts, so this suits all of them.
void CheckInvariants(mvcc::Audit& audit, const mvcc::Store& store, const lease::Lessor& lessor,
                     const auth::Directory& directory);

}  // namespace cairn::etcd
