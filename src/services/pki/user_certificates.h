// The calls that sign, list and revoke the certificates of users (protocol.h).
#pragma once

#include "src/services/pki/parts.h"

namespace cairn::pki {

// The user gets the certificate only after the log has recorded it, so each can be revoked.
Reply SignUser(Parts& parts, const Call& call);
Reply ListCertificates(Parts& parts, const Call& call);
Reply RevokeCertificate(Parts& parts, const Call& call);

}  // namespace cairn::pki
