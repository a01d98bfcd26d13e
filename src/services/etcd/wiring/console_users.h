// The console's calls for users and roles. Their changes are the calls that `cairn user` makes.
#pragma once

#include "src/net/http/server.h"
#include "src/services/common/console.h"

namespace cairn::etcd {

void AddUserCalls(http::Server& server, frontend::ConsoleCalls& calls);

}  // namespace cairn::etcd
