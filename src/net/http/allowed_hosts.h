// Protection against DNS rebinding. A web page can make its own host name lead to this server, and
// the browser then lets the page use the API. Its requests still name the page's host, so the
// server can refuse them. Browsers use HTTP/2 only with TLS, and a certificate is for one host
// already. So this concerns only HTTP/1.1 without TLS.
#pragma once

#include <absl/strings/match.h>

#include <algorithm>
#include <string>
#include <string_view>
#include <vector>

namespace cairn::http {

// `host` is the Host header: a name or address, with or without a port.
inline bool IsAllowedHost(const std::vector<std::string>& allowed, std::string_view host) {
  if (allowed.empty()) return true;
  const std::string_view name =
      host.starts_with('[') ? host.substr(1, host.find(']') - 1) : host.substr(0, host.find(':'));
  return std::ranges::any_of(allowed, [name](std::string_view known) {
    return absl::EqualsIgnoreCase(absl::string_view(known.data(), known.size()),
                                  absl::string_view(name.data(), name.size()));
  });
}

}  // namespace cairn::http
