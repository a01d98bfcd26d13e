// The console's calls for users and roles. Their changes are the calls that `cairn user` makes.
#pragma once

#include "src/net/http/server.h"
#include "src/services/console/calls.h"

namespace cairn::users {

void AddUserCalls(http::Routes& server, console::ConsoleCalls& calls);

}  // namespace cairn::users
