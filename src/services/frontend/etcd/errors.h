// Translates errors into etcd's. Its clients compare codes and texts, so both must match etcd's
// exactly. Lower modules return a Reason, which is translated only here.
#pragma once

#include "src/base/status.h"
#include "src/net/http/server.h"

namespace cairn::etcd {

// For an error that is detected in this module. etcd must have an error for the reason.
Status EtcdError(Reason reason);

// For an error from a lower module. Services pass every such error through this function. An error
// without a reason is returned unchanged.
Status ToEtcdError(const Status& why);

// For clients: whether a server has answered with etcd's text for `reason`.
bool IsEtcdError(const Status& answer, Reason reason);

Status NoLeader();
// For a member that has stopped and serves no more requests.
Status Stopped(const Status& why);
// For a member that has stopped because of damage.
Status Corrupt(const Status& damage);
// Makes etcd's client try another member. The code depends on the client's version, because etcd
// 3.6 changed it.
Status NotForLearners(const http::CallInfo& info);
// The answers of Maintenance.Downgrade.
Status BadDowngradeTarget();
Status MalformedDowngradeTarget();
// The message does not parse as the method's request type.
Status MalformedRequest();

}  // namespace cairn::etcd
