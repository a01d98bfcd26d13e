// The console's calls for access keys and one's own password. Each becomes the call that `cairn key` or
// `cairn user passwd` makes. They are here because S3's service cannot make calls of the client port.
#pragma once

#include "src/net/http/server.h"
#include "src/services/common/console.h"

namespace cairn::admin {

void AddCredentialCalls(http::Server& server, frontend::ConsoleCalls& calls);

}  // namespace cairn::admin
