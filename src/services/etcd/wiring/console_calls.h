// The console's calls for keys. Each becomes a call of etcd's API, which its store judges.
#pragma once

#include "src/net/http/server.h"
#include "src/services/common/console.h"

namespace cairn::etcd {

void AddKeyCalls(http::Server& server, frontend::ConsoleCalls& calls);

}  // namespace cairn::etcd
