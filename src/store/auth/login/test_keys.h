// New keys for tests, so that no private key is in the repository.
#pragma once

#include <cstddef>
#include <string>
#include <string_view>

#include "src/base/check.h"
#include "src/net/tls/openssl.h"

namespace cairn::auth {

inline constexpr std::string_view kMethods[] = {"RS256", "RS384", "RS512", "PS256", "PS384",
                                                "PS512", "ES256", "ES384", "ES512", "HS256",
                                                "HS384", "HS512", "EdDSA"};

struct KeyPair {
  std::string public_key;  // both in PEM format
  std::string private_key;
};

// Encrypts the private key if there is a passphrase.
inline KeyPair WritePem(EVP_PKEY* made, const char* passphrase = nullptr) {
  const tls::KeyPtr key(made);
  CHECK(key != nullptr);
  const tls::BioPtr public_key(BIO_new(BIO_s_mem()));
  const tls::BioPtr private_key(BIO_new(BIO_s_mem()));
  const EVP_CIPHER* const cipher = passphrase == nullptr ? nullptr : EVP_aes_128_cbc();
  CHECK(PEM_write_bio_PUBKEY(public_key.get(), key.get()) == 1);
  CHECK(PEM_write_bio_PKCS8PrivateKey(private_key.get(), key.get(), cipher, nullptr, 0, nullptr,
                                      const_cast<char*>(passphrase)) == 1);
  return {tls::TextIn(public_key), tls::TextIn(private_key)};
}

inline KeyPair MakeRsa(size_t bits) {
  return WritePem(EVP_PKEY_Q_keygen(nullptr, nullptr, "RSA", bits));
}
inline KeyPair MakeEc(const char* curve) {
  return WritePem(EVP_PKEY_Q_keygen(nullptr, nullptr, "EC", curve));
}
inline KeyPair MakeEd25519(const char* passphrase = nullptr) {
  return WritePem(EVP_PKEY_Q_keygen(nullptr, nullptr, "ED25519"), passphrase);
}

// A key that fits the method.
inline KeyPair MakeKeys(std::string_view method) {
  if (method == "ES256") return MakeEc("P-256");
  if (method == "ES384") return MakeEc("P-384");
  if (method == "ES512") return MakeEc("P-521");
  if (method == "EdDSA") return MakeEd25519();
  if (method.starts_with("HS")) return {"", "shared"};
  return MakeRsa(2048);
}

}  // namespace cairn::auth
