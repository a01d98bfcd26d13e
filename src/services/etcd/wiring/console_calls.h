// The console's calls for keys. Each becomes a call of etcd's API, which its store judges.
#pragma once

#include "src/net/http/server.h"
#include "src/services/console/calls.h"

namespace cairn::etcd {

void AddKeyCalls(http::Routes& server, console::ConsoleCalls& calls);

// Makes a unary call of the default store for the request's user, as a command of `cairn` would. So
// the call's handler judges it, and the audit log gets its usual line. Gives the answer's message.
env::Routine<Result<std::string>> CallAsUser(http::Routes& server, env::Executor& executor,
                                             const console::ConsoleRequest& request,
                                             std::string path, std::string message);

}  // namespace cairn::etcd
