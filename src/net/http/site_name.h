// How a request names its site: by the listener, by the host, or by a field.
#pragma once

#include <absl/strings/ascii.h>

#include <algorithm>
#include <string>
#include <string_view>

#include "src/base/quoted.h"
#include "src/base/status.h"

namespace cairn::http {

// NAME in lower case, if `host` is NAME.DOMAIN with or without a port. Otherwise empty. `domain` is
// in lower case.
inline std::string SiteOfHost(std::string_view domain, std::string_view host) {
  host = host.substr(0, host.find(':'));
  if (host.ends_with('.')) host.remove_suffix(1);
  if (domain.empty() || host.size() <= domain.size()) return {};
  const size_t dot = host.size() - domain.size() - 1;
  const auto same = [](char a, char b) {
    return absl::ascii_tolower(static_cast<unsigned char>(a)) == b;
  };
  if (host[dot] != '.' || !std::ranges::equal(host.substr(dot + 1), domain, same)) return {};
  return absl::AsciiStrToLower(absl::string_view(host.data(), dot));
}

// Adds what one part of a request says to what the others have said.
inline Status NameSite(std::string_view name, std::string* site) {
  if (site->empty()) *site = name;
  if (name.empty() || name == *site) return OkStatus();
  return {StatusCode::kInvalidArgument,
          "the port, host name and metadata of this request disagree: it is for " + Quoted(*site) +
              " and for " + Quoted(name)};
}

}  // namespace cairn::http
