// The metadata that clients send with their calls and that the services read.
#pragma once

#include <array>
#include <cstddef>
#include <string_view>

#include "src/net/http/server.h"

namespace cairn::etcd {

// Positions in http::CallInfo::metadata.
enum Metadata : size_t {
  kToken,
  kAuthorization,
  kHasLeader,
  kClientApiVersion,
  kFence,
  kRequestId
};

// In the same order. The server of the API needs them as http::Options::metadata.
inline constexpr std::array<std::string_view, kRequestId + 1> kMetadataNames = {
    "token", "authorization", "hasleader", "client-api-version", "cairn-fence", "cairn-request-id"};

// Whether the client wants an error while there is no leader.
inline bool RequiresLeader(const http::CallInfo& info) {
  return info.metadata[kHasLeader] == "true";
}

// The token that a call brings. Empty: none.
inline std::string_view TokenOf(const http::CallInfo& info) {
  if (!info.metadata[kToken].empty()) return info.metadata[kToken];
  std::string_view token = info.metadata[kAuthorization];
  // Programs with a JSON web token write this in front of it.
  if (constexpr std::string_view kBearer = "Bearer "; token.starts_with(kBearer)) {
    token.remove_prefix(kBearer.size());
  }
  return token;
}

}  // namespace cairn::etcd
