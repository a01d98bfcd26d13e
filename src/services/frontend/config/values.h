// How people write the values of flags, variables and configuration files.
#pragma once

#include <cstdint>
#include <optional>
#include <string_view>

#include "src/env/time.h"

namespace cairn::config {

// These accept everything that Go's flag package accepts, so that command lines for etcd mean the
// same here. They also accept what YAML and Helm write.
std::optional<bool> ParseBool(std::string_view text);  // 1 t true, yes, on, 0 f false, no, off ...
// Decimal (also as 8.5e+09, if that is a whole number), 0x, 0o or 0b. A number with a leading zero
// is refused, because Go would read it as octal and people as decimal.
std::optional<int64_t> ParseInteger(std::string_view text);
// Also accepts decimal numbers with leading zeros, read as decimal.
std::optional<int64_t> ParsePadded(std::string_view text);
// The text that follows such a number in a message.
inline constexpr std::string_view kPaddedDoubt =
    ": leave out the zero in front, which some read as octal";
// "1h30m", "100ms", "1.5s", "-2s", "0".
std::optional<env::Duration> ParseDuration(std::string_view text);
// "500MB", "1.5GiB", "8Gi" or bytes; at least 1.
std::optional<int64_t> ParseSize(std::string_view text);

}  // namespace cairn::config
