// The calls that make, list, end and redeem invitations (protocol.h). A join token is the text of one.
#pragma once

#include <string>

#include "src/operations/trust/parts.h"

namespace cairn::pki {

Reply<std::string> Invite(Parts& parts, const Incoming<kInviteCall>& call);
Reply<std::vector<OpenInvitation>> ListInvitations(Parts& parts, const frontend::OpenCall& call);
Reply<frontend::Empty> EndInvitation(Parts& parts, const Incoming<kEndInvitationCall>& call);
// The machine gets its keys or its certificate only after the log has recorded it.
Reply<Admission> Redeem(Parts& parts, const Incoming<kRedeemCall>& call);
// For a token that no machine has claimed. It changes nothing, and has the errors of Redeem.
env::Routine<Result<Terms>> UnusedToken(Parts& parts, std::string secret);

}  // namespace cairn::pki
