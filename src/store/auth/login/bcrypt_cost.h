// The cost that a bcrypt hash names. Each step doubles the time that it takes.
#pragma once

#include <cstddef>
#include <string_view>

namespace cairn::auth {

// For a setting or a hash: "$2b$10$", then 22 characters of salt. -1: it is neither.
inline int BcryptCostOf(std::string_view setting) {
  constexpr size_t kCostAt = 4;
  constexpr size_t kSettingBytes = 29;
  if (setting.size() < kSettingBytes || !setting.starts_with("$2")) return -1;
  if (setting[kCostAt - 1] != '$' || setting[kCostAt + 2] != '$') return -1;
  const int tens = setting[kCostAt] - '0';
  const int ones = setting[kCostAt + 1] - '0';
  return tens < 0 || tens > 9 || ones < 0 || ones > 9 ? -1 : 10 * tens + ones;
}

}  // namespace cairn::auth
