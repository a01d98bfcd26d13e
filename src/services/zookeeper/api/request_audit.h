// Tells the audit log and the meter of ZooKeeper's requests.
#pragma once

#include <string_view>

#include "src/services/frontend/traffic/pass.h"
#include "src/services/zookeeper/api/connection.h"
#include "src/services/zookeeper/tree/caller.h"
#include "src/services/zookeeper/wire/protocol.h"

namespace cairn::zookeeper {

void AuditRequest(Connection& connection, const Caller& caller, const Request& request,
                  Error error);
// `replies` are whole frames. They answer the first requests of the connection's inbox.
void AuditReplies(Connection& connection, const Caller& caller, std::string_view replies);
// The same for the user's limit, and for `cairn top`.
void MeterReplies(Connection& connection, traffic::Pass& pass, env::Time now,
                  std::string_view replies);

}  // namespace cairn::zookeeper
