// For a handler that lets calls wait before it serves them.
#pragma once

#include "src/net/http/server.h"

namespace cairn::http {

// Whether the call has ended, or its client has closed at least its half of the connection.
// `cancelled` tells the second only after Options::half_closed_timeout.
bool ClientMayHaveLeft(CallRef call);

}  // namespace cairn::http
