// Cross-origin requests: the headers that tell browsers which origins are allowed (the CORS
// protocol of the Fetch standard). Off unless Options names origins.
#pragma once

#include <algorithm>
#include <string_view>

#include "src/net/http/server.h"

namespace cairn::http {

inline constexpr std::string_view kCorsMethods = "POST, GET, OPTIONS, PUT, DELETE";
inline constexpr std::string_view kCorsHeaders =
    "accept, content-type, authorization, cairn-store, cairn-request-id, cairn-fence";

// The value of Access-Control-Allow-Origin for a page from `origin`. Empty: send no such header.
inline std::string_view AllowedOrigin(const Options& options, std::string_view origin) {
  const auto& origins = options.cors_origins;
  if (std::find(origins.begin(), origins.end(), "*") != origins.end()) return "*";
  const bool named =
      !origin.empty() && std::find(origins.begin(), origins.end(), origin) != origins.end();
  return named ? origin : std::string_view();
}

}  // namespace cairn::http
