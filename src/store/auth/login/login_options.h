// What the flags say about passwords and tokens.
#pragma once

#include <optional>
#include <string>

#include "src/env/time.h"
#include "src/store/auth/login/bcrypt.h"

namespace cairn::auth {

struct JwtOptions {
  std::string sign_method;
  std::string public_key_file = "";  // either may be empty
  std::string private_key_file = "";
  env::Duration life = std::chrono::minutes(5);
};

struct LoginOptions {
  std::optional<JwtOptions> jwt = std::nullopt;  // not set: simple tokens
  env::Duration token_life = env::seconds(300);  // of simple tokens
  int bcrypt_cost = kDefaultBcryptCost;
  size_t most_tokens = 20'000;  // in the cache; each takes up to about 1 KB
};

}  // namespace cairn::auth
