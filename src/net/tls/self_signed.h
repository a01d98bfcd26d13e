// Certificates made here: for --auto-tls, `cairn init`, and for tests.
#pragma once

#include <optional>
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
  bool client_only = false;  // no server can use it
};

// Signed by `issuer`, or by itself.
KeyPair MakeCertificate(const CertificateRequest& request, const KeyPair* issuer = nullptr);

std::string MakeKey();
// Empty if `key` is not a private key.
std::string PublicKeyOf(const std::string& key);
// For a key that stays elsewhere. The issuer may list several certificates; that of its key signs.
Result<std::string> SignCertificate(const CertificateRequest& request,
                                    const std::string& public_key, const KeyPair& issuer);

// A second certificate for the first authority in this text, signed by `issuer`. Shown after a leaf of
// that authority, it makes the leaf good for those who trust only the issuer.
Result<std::string> CrossSign(const std::string& authority, const KeyPair& issuer);

struct Signed {
  std::string common_name;
  std::vector<std::string> hosts;
  std::string public_key;
  int64_t lifetime_seconds = 0;
};
// What a certificate says, if one of the authorities has signed it. It may have expired.
std::optional<Signed> ReadSigned(const std::string& pem, const std::string& authorities);
// The same, whoever has signed it.
std::optional<Signed> ReadUnchecked(const std::string& pem);

// Whether the first certificate in this text was valid until a moment in the past.
bool HasExpired(const std::string& pem);

// Whether both texts are whole and belong together.
bool IsPair(const KeyPair& pair);

}  // namespace cairn::tls
