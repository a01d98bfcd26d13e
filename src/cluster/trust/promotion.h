// A promoted standby keeps its own Record, but takes the users of the site that it has followed.
#pragma once

#include <algorithm>

#include "src/cluster/trust/record.h"

namespace cairn::trust {

// Adds that site's logins, whose clients then get certificates here. Its other certificates go on working
// only if the standby trusts their CA. What either site has revoked stays revoked.
inline Record WithClientsOf(Record own, const Record& followed) {
  // Then a signature is enough, and a member of format 6 may be switching too.
  if (!own.only_recorded) return own;
  const auto is_trusted = [&](const std::string& authority) {
    return std::ranges::any_of(
        own.members, [&](const Member& member) { return member.authorities.contains(authority); });
  };
  for (const auto& [key, certificate] : followed.certificates) {
    const bool is_login = followed.logins.contains(key);
    if (own.hand_made.contains(key) ||
        !(is_login || is_trusted(certificate.authority) || own.certificates.contains(key)))
      continue;
    Certificate& known = own.certificates.try_emplace(key, certificate).first->second;
    known.revoked = known.revoked || certificate.revoked;
    if (known.user != certificate.user) continue;
    known.until = std::max(known.until, certificate.until);
    if (is_login) own.logins.insert(key);
  }
  const bool shares_ca = std::ranges::any_of(followed.members, [&](const Member& member) {
    return std::ranges::any_of(member.authorities, is_trusted);
  });
  for (const auto& [key, made] : followed.hand_made) {
    if (shares_ca && !made.of_peer_ca && !own.certificates.contains(key))
      own.hand_made.emplace(key, made);
  }
  own.standbys.clear();  // of its own earlier time as the serving site
  ++own.edition;
  return own;
}

// The certificates that a standby still admits, although the followed site has revoked them.
inline Names RevokedThere(const Record& own, const Record& followed) {
  Names keys;
  for (const auto& [key, certificate] : own.certificates) {
    const auto there = followed.certificates.find(key);
    if (!certificate.revoked && there != followed.certificates.end() && there->second.revoked)
      keys.insert(key);
  }
  return keys;
}

}  // namespace cairn::trust
