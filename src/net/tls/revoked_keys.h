// RevokedKeys: the keys that are refused whoever has signed them. They are listed in the file
// X.revoked beside a file X of trusted authorities. Each line has one KeyId, and "#" begins a comment.
//
// Unlike a revocation list, which names certificates, this also covers all renewals.
#pragma once

#include <set>
#include <string>
#include <string_view>

#include "src/base/status.h"
#include "src/net/tls/openssl.h"

namespace cairn::tls {

using RevokedKeys = std::set<std::string>;

inline std::string RevokedKeysPath(const std::string& ca_file) { return ca_file + ".revoked"; }

// InvalidArgument names the first wrong line.
Result<RevokedKeys> ParseRevokedKeys(std::string_view text);

// As KeyId in keys.h.
std::string KeyIdOf(const X509* certificate);
std::string KeyIdOfDer(std::string_view public_key);

}  // namespace cairn::tls
