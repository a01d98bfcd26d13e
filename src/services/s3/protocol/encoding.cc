#include "src/services/s3/protocol/encoding.h"

#include <absl/strings/ascii.h>
#include <absl/strings/escaping.h>

#include <charconv>

namespace cairn::s3 {

void AppendPercentEncoded(std::string_view bytes, UrlPart part, std::string* out) {
  for (const char c : bytes) {
    if (absl::ascii_isalnum(c) || c == '-' || c == '.' || c == '_' || c == '~' ||
        (c == '/' && part == UrlPart::kPath)) {
      *out += c;
    } else {
      AppendPercentEscape(c, out);
    }
  }
}

std::string PercentEncoded(std::string_view bytes, UrlPart part) {
  std::string text;
  AppendPercentEncoded(bytes, part, &text);
  return text;
}

std::optional<std::string> PercentDecoded(std::string_view text, UrlPart part) {
  return PercentUnescaped(text, /*plus_is_blank=*/part == UrlPart::kQuery);
}

std::string Base64(std::string_view bytes) {
  return absl::Base64Escape({bytes.data(), bytes.size()});
}

// Abseil also takes blanks, and texts without padding.
std::optional<std::string> FromBase64(std::string_view text) {
  std::string bytes;
  if (!absl::Base64Unescape({text.data(), text.size()}, &bytes) || Base64(bytes) != text) {
    return std::nullopt;
  }
  return bytes;
}

std::optional<uint64_t> ParseNumber(std::string_view text) {
  uint64_t number = 0;
  const auto [end, error] = std::from_chars(text.data(), text.data() + text.size(), number);
  if (error != std::errc() || end != text.data() + text.size() || number > INT64_MAX) {
    return std::nullopt;
  }
  return number;
}

}  // namespace cairn::s3
