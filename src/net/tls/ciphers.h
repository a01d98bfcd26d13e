// Cipher suites and versions of TLS, under the names that etcd's flags use.
#pragma once

#include <optional>
#include <span>
#include <string>
#include <string_view>

#include "src/base/status.h"
#include "src/net/tls/settings.h"

namespace cairn::tls {

// OpenSSL's list for names such as "TLS_ECDHE_RSA_WITH_AES_128_GCM_SHA256". InvalidArgument: a name
// is unknown, or no suite for TLS 1.2.
Result<std::string> OpensslCiphers(std::span<const std::string> names);

// "TLS1.2" or "TLS1.3".
std::optional<Version> ParseVersion(std::string_view text);

}  // namespace cairn::tls
