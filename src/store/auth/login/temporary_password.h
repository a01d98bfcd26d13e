// The passwords of users that come from a provider (src/store/auth/signed_on.h). Every client can
// send a password, so none needs to know OpenID Connect. Times are milliseconds since 1970.
#pragma once

#include <charconv>
#include <cstdint>
#include <string>
#include <string_view>

#include "src/store/auth/login/base64.h"
#include "src/store/auth/login/digest.h"

namespace cairn::auth {

inline std::string TemporaryPassword(std::string_view secret, int64_t until) {
  const std::string end = std::to_string(until);
  return end + '.' + ToBase64(View(HmacSha256(secret, "cairn password " + end)));
}

inline bool IsTemporaryPassword(std::string_view password, std::string_view secret, int64_t now) {
  int64_t until = 0;
  std::from_chars(password.data(), password.data() + password.size(), until);
  return !secret.empty() && now < until && SameSecret(password, TemporaryPassword(secret, until));
}

}  // namespace cairn::auth
