// Hexadecimal digits. They are written in lower case, and read in both. Abseil's functions cannot append,
// and its reader differs between the releases of Debian.
#pragma once

#include <charconv>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

namespace cairn {

inline constexpr std::string_view kHexAlphabet = "0123456789abcdef";

inline void AppendHex(std::string_view bytes, std::string* out) {
  const size_t begin = out->size();
  out->resize(begin + 2 * bytes.size());
  char* to = out->data() + begin;
  for (const char c : bytes) {
    *to++ = kHexAlphabet[static_cast<uint8_t>(c) >> 4];
    *to++ = kHexAlphabet[static_cast<uint8_t>(c) & 15];
  }
}

inline std::string Hex(std::string_view bytes) {
  std::string text;
  AppendHex(bytes, &text);
  return text;
}

// With leading zeros, so that names sort by their numbers.
inline std::string PaddedHex(uint64_t number, size_t digits = 16) {
  std::string text(digits, '0');
  for (; digits > 0; number >>= 4) text[--digits] = kHexAlphabet[number & 15];
  return text;
}

inline std::optional<char> HexByte(std::string_view two) {
  uint8_t byte = 0;
  const char* const end = two.data() + two.size();
  if (two.size() != 2 || std::from_chars(two.data(), end, byte, 16).ptr != end) return std::nullopt;
  return static_cast<char>(byte);
}

inline std::optional<std::string> FromHex(std::string_view text) {
  std::string bytes((text.size() + 1) / 2, '\0');
  for (size_t i = 0; i < bytes.size(); ++i) {
    const std::optional<char> byte = HexByte(text.substr(2 * i, 2));
    if (!byte) return std::nullopt;
    bytes[i] = *byte;
  }
  return bytes;
}

// As in a URL: "%2F".
inline void AppendPercentEscape(char c, std::string* out) {
  constexpr std::string_view kDigits = "0123456789ABCDEF";
  const auto byte = static_cast<uint8_t>(c);
  out->append({'%', kDigits[byte >> 4], kDigits[byte & 15]});
}

// nullopt: a '%' lacks its two digits.
inline std::optional<std::string> PercentUnescaped(std::string_view text,
                                                   bool plus_is_blank = false) {
  std::string bytes(text);
  size_t size = 0;
  for (size_t i = 0; i < text.size(); ++i) {
    if (text[i] != '%') {
      bytes[size++] = text[i] == '+' && plus_is_blank ? ' ' : text[i];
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

}  // namespace cairn
