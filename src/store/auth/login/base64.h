// Base64 for URLs (RFC 4648, section 5) without padding, as tokens are written.
#pragma once

#include <absl/strings/escaping.h>

#include <optional>
#include <string>
#include <string_view>

namespace cairn::auth {

inline std::string ToBase64(std::string_view bytes) {
  return absl::WebSafeBase64Escape({bytes.data(), bytes.size()});
}

// Not set: the text is not exactly what ToBase64 writes. Otherwise a client could spell one token in
// many ways and fill the cache of tokens with them.
inline std::optional<std::string> FromBase64(std::string_view text) {
  std::string bytes;
  const bool known = absl::WebSafeBase64Unescape({text.data(), text.size()}, &bytes);
  if (!known || ToBase64(bytes) != text) return std::nullopt;
  return bytes;
}

}  // namespace cairn::auth
