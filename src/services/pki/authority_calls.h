// The calls about the CAs (protocol.h). A replacement only begins here: each Keeper carries it on.
#pragma once

#include "src/services/pki/parts.h"

namespace cairn::pki {

Reply ShowAuthority(Parts& parts, const Call& call);
Reply TellTrustStatus(Parts& parts, const Call& call);
Reply ReplaceAuthorities(Parts& parts, const Call& call);
// It needs no leader, because the majority may lack just the member that asks.
Reply TellStanding(Parts& parts, const Call& call);

}  // namespace cairn::pki
