// IP addresses as bytes. url.cc has the code, because the parser is slow to compile.
#pragma once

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

}  // namespace cairn::membership
