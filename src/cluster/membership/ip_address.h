// IP addresses as bytes. url.cc has the code, because the parser is slow to compile.
#pragma once

#include <algorithm>
#include <cstdint>
#include <string>
#include <string_view>

namespace cairn::membership {

// 4 or 16 bytes; an IPv4 address within IPv6 gets 4. A port is ignored. Empty: it is not an address.
std::string IpAddressBytes(std::string_view text);
// The reverse. Empty for any other number of bytes.
std::string IpAddressText(std::string_view bytes);
// For "10.0.0.0/8" or one address: its bytes, and one more with the number of bits that count.
// Empty: it is neither.
std::string IpNetworkBytes(std::string_view text);

// Both as bytes, from the functions above.
inline bool IsInNetwork(std::string_view address, std::string_view network) {
  if (address.empty() || network.size() != address.size() + 1) return false;
  int bits = static_cast<uint8_t>(network.back());
  for (size_t i = 0; i < address.size() && bits > 0; ++i, bits -= 8) {
    if (static_cast<uint8_t>(address[i] ^ network[i]) >> std::max(8 - bits, 0) != 0) return false;
  }
  return true;
}

}  // namespace cairn::membership
