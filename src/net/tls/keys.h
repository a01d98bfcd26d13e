// What keys do outside a handshake: they identify their holder, sign bytes, and receive secrets.
//
// Below, `pem` is a certificate, a public key or a private key. Of several, the first one counts.
#pragma once

#include <string>
#include <string_view>

#include "src/base/status.h"

namespace cairn::tls {

// SHA-256 of the public key's SubjectPublicKeyInfo, in lower-case hex. Empty if `pem` has no key.
std::string KeyId(const std::string& pem);

// Begin `bytes` with their purpose, so that the signature serves no other.
Result<std::string> SignBytes(const std::string& private_key, std::string_view bytes);
bool IsSignedBy(const std::string& pem, std::string_view bytes, std::string_view signature);

// Only the holder of the private key can read the result, but it does not show who has made it. The
// key must be of an elliptic curve, as those of MakeKey are. This is ECIES: ECDH with a new key,
// SHA-256 over the secret and both public keys, and AES-256-GCM.
Result<std::string> EncryptFor(const std::string& pem, std::string_view bytes);
// InvalidArgument: the bytes are for another key, or damaged.
Result<std::string> Decrypt(const std::string& private_key, std::string_view encrypted);

}  // namespace cairn::tls
