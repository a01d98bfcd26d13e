// The calls that make, list, end and redeem invitations (protocol.h). A join token is the text of one.
#pragma once

#include <string>

#include "src/services/pki/parts.h"

namespace cairn::pki {

Reply Invite(Parts& parts, const Call& call);
Reply ListInvitations(Parts& parts, const Call& call);
Reply EndInvitation(Parts& parts, const Call& call);
// The machine gets its keys or its certificate only after the log has recorded it.
Reply Redeem(Parts& parts, const Call& call);
// For a token that no machine has claimed. It changes nothing, and has the errors of Redeem.
env::Routine<Result<Terms>> UnusedToken(Parts& parts, std::string secret);

}  // namespace cairn::pki
