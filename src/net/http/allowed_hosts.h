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

// A request with this query is safe from rebinding also without a list. A handler can demand it.
inline constexpr std::string_view kOwnHostQuery = "own-host";

// No other site can own an IP address, or the name localhost.
inline bool BreaksOwnHost(std::string_view target, std::string_view host) {
  if (target.substr(target.find('?') + 1) != kOwnHostQuery) return false;
  const std::string_view name = host.substr(0, host.find(':'));
  return !name.starts_with('[') && name != "localhost" &&
         name.find_first_not_of("0123456789.") != std::string_view::npos;
}

}  // namespace cairn::http
