// The calls of the console's pages Activity and Trace.
#pragma once

#include "src/net/http/server.h"
#include "src/services/console/calls.h"

namespace cairn::activity {

// They make the commands' calls at `server`, as the user who has logged in.
void AddActivityCalls(http::Routes& server, console::ConsoleCalls& calls);

}  // namespace cairn::activity
