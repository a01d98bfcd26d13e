// The permissions of calls for operators (call.h) that depend on the request. The server checks the
// plain permission as for any call, and the handler checks the rest. docs/reference/rights.md shows
// both.
#pragma once

#include "src/services/frontend/call.h"

namespace cairn::frontend {

// The call reaches only what the user owns, unless the user has the role root.
inline constexpr Permission kOwnerOrRoot = Permission::kUser;
// The call needs no login, but its request must hold a join token or a node's certificate.
inline constexpr Permission kWithToken = Permission::kAnybody;
inline constexpr Permission kWithCertificate = Permission::kAnybody;

}  // namespace cairn::frontend
