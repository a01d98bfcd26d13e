// Message authentication codes, and the comparison of secrets.
#pragma once

#include <array>
#include <string_view>

namespace cairn::auth {

using Digest = std::array<char, 32>;

Digest HmacSha256(std::string_view key, std::string_view text);

inline std::string_view View(const Digest& digest) { return {digest.data(), digest.size()}; }

// The time it takes depends on the lengths alone. So nobody can find a secret piece by piece.
bool SameSecret(std::string_view a, std::string_view b);

}  // namespace cairn::auth
