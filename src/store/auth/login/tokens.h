// Tokens: how a member writes and reads tokens. There is one kind for each --auth-token: SimpleTokens
// and Jwt. Neither stores a token.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "src/base/status.h"
#include "src/env/time.h"
#include "src/store/auth/directory.h"

namespace cairn::auth {

// What a valid token says.
struct Claims {
  std::string user;
  // Caller::since. Missing if another program made the token.
  std::optional<uint64_t> since = std::nullopt;
  // Directory::revision() as its maker knew it. Only matters without `since`.
  uint64_t revision = 0;
  // How long this may be relied upon without reading the token again.
  env::Duration valid_for{0};
  // How long a member remembers after that that the token was valid. Reading a known token again has
  // priority over unknown ones.
  env::Duration known_for{0};
  // Each use gives it `valid_for` again.
  bool renewed_by_use = false;
};

class Tokens {
 public:
  virtual ~Tokens() = default;
  // Takes Directory::token_secret(), before the first use and whenever it has changed.
  virtual void SetSecret(std::string_view secret) = 0;
  // FailedPrecondition: this member cannot make tokens.
  virtual Result<std::string> Issue(const Caller& caller, uint64_t revision) = 0;
  // Not set: the token is damaged, expired, or signed by somebody else.
  virtual std::optional<Claims> Read(std::string_view token) const = 0;
};

}  // namespace cairn::auth
