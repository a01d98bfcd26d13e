// HTTP proxies: which one the variables name for a server, and tunnels through it.
#pragma once

#include <memory>
#include <optional>
#include <span>
#include <string>

#include "src/base/status.h"
#include "src/cluster/membership/url.h"
#include "src/env/network.h"

namespace cairn::s3 {

struct Proxy {
  membership::Url url;
  std::string login;  // a whole header line; may be empty
};

// Follows HTTPS_PROXY, HTTP_PROXY and NO_PROXY, also in lower case. Nothing: connect directly, as
// always for this machine itself.
Result<std::optional<Proxy>> ProxyFor(const membership::Url& server,
                                      std::span<const std::string> variables);
bool IsThisMachine(const std::string& host);

// A stream that is open once the proxy has answered CONNECT.
std::unique_ptr<env::Stream> TunnelTo(const env::Address& server, const Proxy& proxy,
                                      env::Network& network);

}  // namespace cairn::s3
