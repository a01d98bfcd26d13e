// How bytes and numbers are written in requests and answers.
#pragma once

#include <algorithm>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "src/base/hex.h"

namespace cairn::s3 {

enum class UrlPart : uint8_t {
  kPath,   // '/' is not encoded, and '+' is a plus; also for encoding-type=url
  kQuery,  // '/' is encoded, and '+' is decoded as a blank
};

// Writes all but letters, digits and "-._~" as %XX.
void AppendPercentEncoded(std::string_view bytes, UrlPart part, std::string* out);
std::string PercentEncoded(std::string_view bytes, UrlPart part);
// nullopt: a '%' lacks its two digits.
std::optional<std::string> PercentDecoded(std::string_view text, UrlPart part);

std::string Base64(std::string_view bytes);
std::optional<std::string> FromBase64(std::string_view text);  // needs its padding

// Removes the text up to the first `separator`, or all of it, and returns it without the separator.
inline std::string_view TakeUntil(char separator, std::string_view& text) {
  const std::string_view taken = text.substr(0, text.find(separator));
  text.remove_prefix(std::min(taken.size() + 1, text.size()));
  return taken;
}

// Decimal digits only, and below 2^63.
std::optional<uint64_t> ParseNumber(std::string_view text);

}  // namespace cairn::s3
