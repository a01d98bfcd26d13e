// A promoted standby keeps its own Record, but takes the users of the site that it has followed.
#pragma once

#include <algorithm>

#include "src/cluster/trust/record.h"

namespace cairn::trust {

// Adds the certificates of that site's clients, so that they go on working if the standby trusts their
// CA. What the standby has revoked stays revoked.
inline Record WithClientsOf(Record own, const Record& followed) {
  // Then a signature is enough, and a member of format 6 may be switching too.
  if (!own.only_recorded) return own;
  const auto is_trusted = [&](const std::string& authority) {
    return std::ranges::any_of(
        own.members, [&](const Member& member) { return member.authorities.contains(authority); });
  };
  for (const auto& [key, certificate] : followed.certificates) {
    if (certificate.revoked || !is_trusted(certificate.authority) || own.hand_made.contains(key))
      continue;
    Certificate& known = own.certificates.try_emplace(key, certificate).first->second;
    if (known.user == certificate.user) known.until = std::max(known.until, certificate.until);
  }
  const bool shares_ca = std::ranges::any_of(followed.members, [&](const Member& member) {
    return std::ranges::any_of(member.authorities, is_trusted);
  });
  for (const auto& [key, made] : followed.hand_made) {
    if (shares_ca && !made.of_peer_ca && !own.certificates.contains(key))
      own.hand_made.emplace(key, made);
  }
  ++own.edition;
  return own;
}

}  // namespace cairn::trust
