// The calls about the CAs (protocol.h). A replacement only begins here: each Keeper carries it on.
#pragma once

#include "src/operations/trust/parts.h"

namespace cairn::pki {

Reply<std::string> ShowAuthority(Parts& parts, const frontend::OpenCall& call);
Reply<TrustStatus> TellTrustStatus(Parts& parts, const frontend::OpenCall& call);
Reply<TrustStatus> ReplaceAuthorities(Parts& parts, const Incoming<kReplaceCall>& call);
// It needs no leader, because the majority may lack just the member that asks.
Reply<Standing> TellStanding(Parts& parts, const Incoming<kStandingCall>& call);

// Why no replacement begins by itself now, as the end of a sentence. Empty: one may.
std::string HindranceToUnasked(Parts& parts);
env::Routine<Status> ReplaceUnasked(Parts& parts);

}  // namespace cairn::pki
