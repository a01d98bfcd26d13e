// Listening on all the addresses that a host stands for, with a socket for each.
//
// 0.0.0.0, :: and the empty host stand for both families. No socket serves both, so the setting
// bindv6only does not matter, and IPv4 clients keep their IPv4 addresses.
//
// The first address that this machine has is the listener's own. The others are *extras*. An extra
// gives way to a listener that names its place, so 0.0.0.0 and [::1] may be given for one port.
#pragma once

#include <memory>
#include <span>
#include <vector>

#include "src/base/status.h"
#include "src/env/network.h"
#include "src/env/posix/address.h"
#include "src/env/posix/loop.h"

namespace cairn::env::posix {

class SocketListener;
// The listeners of one network. They share the list.
using AllListeners = std::shared_ptr<std::vector<SocketListener*>>;

// `candidates` are what `address` stands for. The listener is in `all` as long as it lives.
Result<std::unique_ptr<Listener>> ListenOnAll(Loop& loop, const AllListeners& all,
                                              const Address& address,
                                              std::span<const SocketAddress> candidates,
                                              Network::AcceptHandler accept);

}  // namespace cairn::env::posix
