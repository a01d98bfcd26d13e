// A member's side of kRenewLoginCall (src/services/frontend/pki.h).
//
// As for a node, the record decides, and the certificate only names the key. So a client that was off
// while the CAs were replaced, or that comes from another site, gets a certificate too. A login that was
// revoked or has expired gets none.
#pragma once

#include "src/operations/trust/parts.h"

namespace cairn::pki {

Reply<LoginUpdate> RenewLogin(Parts& parts, const Incoming<kRenewLoginCall>& call);

}  // namespace cairn::pki
