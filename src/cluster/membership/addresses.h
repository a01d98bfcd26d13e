// Where to dial a member.
#pragma once

#include <string>
#include <vector>

#include "src/cluster/membership/url.h"

namespace cairn::membership {

// URLs that cannot be parsed are skipped.
inline std::vector<env::Address> AddressesOf(const std::vector<std::string>& urls) {
  std::vector<env::Address> addresses;
  for (const std::string& url : urls) {
    if (const auto parsed = ParseUrl(url); parsed.ok()) addresses.push_back(parsed->ToAddress());
  }
  return addresses;
}

}  // namespace cairn::membership
