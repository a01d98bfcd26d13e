// `cairn cert`: the certificates of users, from the CA of `cairn init`.
#pragma once

#include <string>
#include <vector>

#include "src/base/status.h"
#include "src/operations/trust/protocol.h"
#include "src/services/frontend/command.h"

namespace cairn::account {

frontend::Command CertCommand();

struct Authority {
  std::string fingerprint;  // SHA-256 in lower-case hex, as OpenSSL computes it
  std::string pem;
};
// The certificates in a text. It skips all else.
std::vector<Authority> AuthoritiesIn(const std::string& text);

// Asks for a certificate for this private key, which stays here.
Result<pki::UserRequest> CertificateRequest(const std::string& user, const std::string& key,
                                            int64_t seconds);

}  // namespace cairn::account
