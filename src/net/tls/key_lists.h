// The lists of keys beside a file X of trusted authorities. Each line has one KeyId, and "#" begins a
// comment.
//
// The keys in X.revoked are refused whoever has signed them. Unlike a revocation list, which names
// certificates, this also covers all renewals.
//
// The keys in X.kept keep their open connections when their authority leaves X. TLS cannot change the
// certificates of a connection, so a new CA would otherwise cut all members off from each other.
#pragma once

#include <set>
#include <string>
#include <string_view>

#include "src/base/status.h"
#include "src/net/tls/openssl.h"

namespace cairn::tls {

using KeyIds = std::set<std::string>;

inline std::string RevokedKeysPath(const std::string& ca_file) { return ca_file + ".revoked"; }
inline std::string KeptKeysPath(const std::string& ca_file) { return ca_file + ".kept"; }

// InvalidArgument names the first wrong line.
Result<KeyIds> ParseKeyList(std::string_view text);

// As KeyId in keys.h.
std::string KeyIdOf(const X509* certificate);
std::string KeyIdOfDer(std::string_view public_key);

}  // namespace cairn::tls
