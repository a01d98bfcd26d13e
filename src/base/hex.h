// Reads hexadecimal digits, in upper or lower case. Abseil's function for this differs between the
// releases of Debian.
#pragma once

#include <charconv>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

namespace cairn {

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

}  // namespace cairn
