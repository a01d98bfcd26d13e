// The calls that sign, list and revoke the certificates of users (protocol.h).
#pragma once

#include "src/operations/trust/parts.h"

namespace cairn::pki {

// Of the first certificate in the text. 0 if that has expired, or there is none.
int64_t SecondsLeft(const std::string& certificate);

// The user gets the certificate only after the log has recorded it, so each can be revoked. It serves
// kSignLoginCall too.
Reply<UserFiles> SignUser(Parts& parts, const Incoming<kSignUserCall>& call);
Reply<std::vector<UserCertificate>> ListCertificates(Parts& parts, const frontend::OpenCall& call);
Reply<frontend::Empty> RevokeCertificate(Parts& parts, const Incoming<kRevokeCall>& call);
// For one that was made by hand.
Reply<UserCertificate> RecordCertificate(Parts& parts, const Incoming<kRecordCall>& call);

}  // namespace cairn::pki
