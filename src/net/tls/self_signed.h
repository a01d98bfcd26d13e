// Certificates made here: for --auto-tls, and for tests.
#pragma once

#include <string>
#include <vector>

#include "src/base/status.h"
#include "src/env/time.h"

namespace cairn::tls {

// In PEM format.
struct KeyPair {
  std::string certificate;
  std::string key;
};

struct CertificateRequest {
  std::string common_name = {};
  std::vector<std::string> hosts = {};  // names and IP addresses
  env::Duration begins_in{0};           // from now
  env::Duration ends_in{0};
  bool authority = false;
};

// Signed by `issuer`, or by itself.
KeyPair MakeCertificate(const CertificateRequest& request, const KeyPair* issuer = nullptr);

// Whether the first certificate in this text was valid until a moment in the past.
bool HasExpired(const std::string& pem);

// Whether both texts are whole and belong together.
bool IsPair(const KeyPair& pair);

}  // namespace cairn::tls
