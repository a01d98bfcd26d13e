// One port for clients with and without TLS. The first byte of a connection tells which it is.
#pragma once

#include <memory>
#include <string_view>

#include "src/base/status.h"
#include "src/env/env.h"
#include "src/net/tls/network.h"

namespace cairn::tls {

// For Listen of the network in network.h: "tls:or-plain:10.0.0.1:2181".
inline constexpr std::string_view kSharedPortPrefix = "tls:or-plain:";

struct SharedPortHandlers {
  env::Network::AcceptHandler tls;  // gets the stream before its handshake
  env::Network::AcceptHandler plain;
};

// The limits for handshakes also hold for connections that have not sent a byte yet. The protocol
// without TLS must let the client speak first, and must never begin with the byte 22.
Result<std::unique_ptr<env::Listener>> ListenOnSharedPort(env::Executor& executor,
                                                          env::Network& network,
                                                          const env::Address& address,
                                                          const Limits& limits,
                                                          SharedPortHandlers handlers);

}  // namespace cairn::tls
