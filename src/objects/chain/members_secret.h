// The secret from which the members derive those of all node tokens. It can be replaced without shutting
// a node out, because each token keeps the secret under which it was made. So pb::Tokens::members_secret
// has the first secret, followed by kLaterSecretBytes for each replacement.
#pragma once

#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>

#include "src/base/wire.h"
#include "src/objects/chain/port.h"

namespace cairn::objects {

// The id of the first token that it is for, and then the secret.
inline constexpr size_t kLaterSecretBytes = sizeof(uint64_t) + kPortSecretBytes;

struct SecretOfIds {
  uint64_t first_id = 0;
  std::string_view secret;
};

// The one under which this token was made. The members' own id gets the latest.
inline SecretOfIds SecretOfId(std::string_view all, uint64_t id) {
  SecretOfIds found{0, all.substr(0, kPortSecretBytes)};
  for (size_t at = kPortSecretBytes; at + kLaterSecretBytes <= all.size();
       at += kLaterSecretBytes) {
    WireReader later(all.substr(at, kLaterSecretBytes));
    const uint64_t first_id = later.U64();
    if (first_id <= id) found = {first_id, later.rest()};
  }
  return found;
}

// For listings: zeros take the place of the secrets.
inline std::string WithoutSecrets(std::string all) {
  for (size_t at = 0; at < all.size(); at += kLaterSecretBytes)
    all.replace(at, kPortSecretBytes, kPortSecretBytes, '\0');
  return all;
}

}  // namespace cairn::objects
