// A provider's JSON web tokens (RFC 7519) and keys (RFC 7517). Errors are OutOfRange for a token
// that has expired, and Unauthenticated for all other faults.
#pragma once

#include <cstdint>
#include <map>
#include <string>
#include <string_view>
#include <vector>

#include "src/base/status.h"
#include "src/operations/users/signon/messages.h"
#include "src/operations/users/signon/provider_settings.h"
#include "src/store/auth/login/signing_key.h"
#include "src/store/auth/signed_on.h"

namespace cairn::signon {

// Nothing in it is proved until a KeySet verifies it.
struct WebToken {
  static Result<WebToken> Parse(std::string_view text);
  // The texts of a claim, which may be a list. "a.b" also finds the claim b within the claim a.
  std::vector<std::string> Values(std::string_view claim) const;
  // By its issuer and its audience. Whoever the provider allows may ask for a token for
  // ProviderSettings::audience, as pods and CI jobs do. One for the client must be the client's own.
  bool IsFor(const ProviderSettings& provider) const;
  // Whether the claim azp names another party than this client (OpenID Connect Core, 3.1.3.7).
  bool IsOfAnotherThan(const std::string& client_id) const;

  std::string algorithm;  // one with a public key
  std::string key_id;
  std::string signed_text, signature;
  Json claims;
};

class KeySet {
 public:
  KeySet() = default;
  // Skips keys that are weak, of an unknown type, or not for signatures.
  explicit KeySet(const boost::json::array& keys);
  bool Verify(const WebToken& token);

 private:
  struct Key {
    std::string id, algorithm;  // either may be empty
    std::string pem;
    std::map<std::string, Result<auth::SigningKey>> by_algorithm = {};
  };
  std::vector<Key> keys_;
};

// Judges the claims of a verified token. The result lacks its end and its secret. `now` is in
// milliseconds since 1970.
Result<auth::SignOn> ReadClaims(const WebToken& token, const ProviderSettings& provider,
                                int64_t now);

// Returns the error for a token that gives no role. Its text lists the token's groups or claims.
Status NoRole(const WebToken& token, const ProviderSettings& provider, const auth::SignOn& sign_on);

inline Status BadToken(const std::string& why) {
  return {StatusCode::kUnauthenticated, "the token is refused: " + why};
}

}  // namespace cairn::signon
