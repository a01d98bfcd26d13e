// `cairn cert`: the certificates of users, from the CA of `cairn init`.
#pragma once

#include <string>
#include <vector>

#include "src/base/status.h"
#include "src/services/common/command.h"

namespace cairn::account {

frontend::Command CertCommand();

struct Authority {
  std::string fingerprint;  // SHA-256 in lower-case hex, as OpenSSL computes it
  std::string pem;
};
// The certificates in a text. It skips all else.
std::vector<Authority> AuthoritiesIn(const std::string& text);

}  // namespace cairn::account
