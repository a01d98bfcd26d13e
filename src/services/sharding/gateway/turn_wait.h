// Locks and elections of a sharded store run at a copy of its root, and use the keys like any client.
// This is their wait for older contenders (etcd::LockClaims::AwaitTurn).
//
// A contender reads the newest key that is older than its own, and watches both for a deletion. Then it
// reads again. So a deletion wakes one contender only.
#pragma once

#include "src/env/executor.h"
#include "src/net/http/server.h"
#include "src/services/etcd/api/locks/lock_claims.h"

namespace cairn::sharding {

// `server` leads to the gateway of the store that a call names. Both must outlive the waits.
etcd::LockClaims::AwaitTurn AwaitTurnThrough(env::Executor& executor, http::Routes& server);

}  // namespace cairn::sharding
