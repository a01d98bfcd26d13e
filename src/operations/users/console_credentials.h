// The console's calls for access keys and one's own password. Each becomes the call that `cairn key` or
// `cairn user passwd` makes. They are here because S3's service cannot make calls of the client port.
#pragma once

#include "src/net/http/server.h"
#include "src/services/console/calls.h"

namespace cairn::console {

void AddCredentialCalls(http::Routes& server, ConsoleCalls& calls);

}  // namespace cairn::console
