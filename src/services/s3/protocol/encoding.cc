#include "src/services/s3/protocol/encoding.h"

#include <absl/strings/ascii.h>
#include <absl/strings/escaping.h>

#include <charconv>

#include "src/base/hex.h"

namespace cairn::s3 {

void AppendPercentEncoded(std::string_view bytes, UrlPart part, std::string* out) {
  constexpr std::string_view kDigits = "0123456789ABCDEF";
  for (const char c : bytes) {
    if (absl::ascii_isalnum(c) || c == '-' || c == '.' || c == '_' || c == '~' ||
        (c == '/' && part == UrlPart::kPath)) {
      *out += c;
    } else {
      const auto byte = static_cast<uint8_t>(c);
      out->append({'%', kDigits[byte >> 4], kDigits[byte & 15]});
    }
  }
}

std::string PercentEncoded(std::string_view bytes, UrlPart part) {
  std::string text;
  AppendPercentEncoded(bytes, part, &text);
  return text;
}

std::optional<std::string> PercentDecoded(std::string_view text, UrlPart part) {
  std::string bytes(text);
  size_t size = 0;
  for (size_t i = 0; i < text.size(); ++i) {
    if (text[i] != '%') {
      bytes[size++] = text[i] == '+' && part == UrlPart::kQuery ? ' ' : text[i];
      continue;
    }
    const std::optional<char> byte = HexByte(text.substr(i + 1, 2));
    if (!byte) return std::nullopt;
    bytes[size++] = *byte;
    i += 2;
  }
  bytes.resize(size);
  return bytes;
}

void AppendHex(std::string_view bytes, std::string* out) {
  constexpr std::string_view kDigits = "0123456789abcdef";
  const size_t begin = out->size();
  out->resize(begin + 2 * bytes.size());
  char* to = out->data() + begin;
  for (const char c : bytes) {
    *to++ = kDigits[static_cast<uint8_t>(c) >> 4];
    *to++ = kDigits[static_cast<uint8_t>(c) & 15];
  }
}

std::string Hex(std::string_view bytes) {
  std::string text;
  AppendHex(bytes, &text);
  return text;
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
