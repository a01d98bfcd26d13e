// Bridges: a network whose connections go through a third member while their own link is broken.
// Its users keep their handshakes, their order of bytes and their backpressure.
// docs/reference/formats/wire.md#bridges has the bytes.
//
// Each link in use is checked with full packets. If a check or a dial is late, trials compare the
// link with the way through a third member (probes.h). Only if that works while the link stalls do
// connections use the bridge. So a dead process fails as fast as without it. Once the link passes
// its trials, the bridged connections end, and are dialled again.
//
// On one loop. It outlives its listeners and streams.
#pragma once

#include <functional>
#include <memory>
#include <set>
#include <string>
#include <vector>

#include "src/env/executor.h"
#include "src/env/network.h"

namespace cairn::bridge {

// A bridge joins only ports of one kind.
enum class PortKind : char { kPeer = 'P', kData = 'D' };

struct Routes {
  // The members that may be asked for a bridge. They see the bytes, and could change them.
  std::vector<env::Address> thirds = {};
  // Where this process leads others. If there are any, it also looks for no way to other addresses.
  std::vector<env::Address> targets = {};
  // Bridges::Callers of the loops that share this port.
  std::set<std::string> callers = {};
  friend bool operator==(const Routes&, const Routes&) = default;
};

class Bridges : public env::Network {
 public:
  // `direct` includes TLS.
  static std::unique_ptr<Bridges> Make(env::Executor& executor, env::Network& direct,
                                       PortKind kind);

  // `routes` is asked when they are needed. Without any, this only accepts bridged connections.
  virtual void Follow(std::function<Routes()> routes) = 0;
  // Whether open or new connections to this address use a bridge, or need one and find none.
  virtual bool IsBridged(const env::Address& address) const = 0;
  // The hosts that have a connection to its listeners. It also leads others to their data ports.
  virtual std::set<std::string> Callers() const = 0;
};

}  // namespace cairn::bridge
