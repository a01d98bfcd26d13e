// SigningKey: a key with one of the signature methods of JSON web tokens (RFC 7518, RFC 8037).
#pragma once

#include <memory>
#include <string>
#include <string_view>

#include "src/base/status.h"
#include "src/net/tls/openssl.h"

namespace cairn::auth {

struct SigningMethod;

// InvalidArgument: this is not one of the methods below.
Status CheckSigningMethod(std::string_view method);

class SigningKey {
 public:
  // `method`: RS256, PS256, ES256, HS256, the same with 384 and 512, or EdDSA. Keys are in PEM
  // format, and a public key may be a certificate. Either may be empty. Without a private key,
  // tokens can only be verified. The key of HS256 is all of `private_key`, whatever it contains.
  // InvalidArgument: the method is unknown, or the keys do not fit it or each other.
  static Result<SigningKey> Make(std::string_view method, std::string_view public_key,
                                 std::string_view private_key);

  std::string_view method() const;
  bool CanSign() const { return can_sign_; }
  // Requires CanSign().
  std::string Sign(std::string_view text) const;
  bool Verify(std::string_view text, std::string_view signature) const;

 private:
  SigningKey(const SigningMethod& method, tls::KeyPtr key, std::string shared, bool can_sign);
  static Result<SigningKey> MakeShared(const SigningMethod& method, std::string_view key);
  // Empty if OpenSSL refuses, for instance because an RSA key is too short.
  std::string TrySign(std::string_view text) const;

  const SigningMethod* method_;
  std::shared_ptr<tls::KeyPtr::element_type> key_;  // null for HS256, HS384 and HS512
  std::string shared_;                              // their key
  bool can_sign_;
};

}  // namespace cairn::auth
