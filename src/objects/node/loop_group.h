// LoopGroup: the data loops of a process, and the ports that they share. The first loop accepts all
// connections, and deals them out before TLS begins.
//
// Listen on the first loop's network to open a port. Listen on another's, with the address that is then
// bound, to get a share of its connections. So a server that ignores the other loops keeps them all.
#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <vector>

#include "src/env/side_loop.h"
#include "src/objects/chain/port.h"
#include "src/objects/client/client.h"
#include "src/objects/disk/disk.h"

namespace cairn::objects {

class LoopGroup {
 public:
  // The owner runs the `first` loop; this makes the others. `source` is used only during the call.
  LoopGroup(env::Env first, env::Loops& source, size_t count);
  LoopGroup(const LoopGroup&) = delete;
  LoopGroup& operator=(const LoopGroup&) = delete;
  // The first loop must run no further turn.
  ~LoopGroup();

  size_t size() const { return others_.size() + 1; }
  // Without TLS. Any thread may ask, but only that loop may use it once it runs.
  env::Env env(size_t loop) const;
  // These two are for the others. Stop them before you destroy what was built on any loop.
  void Start();
  void Stop();

 private:
  class Dealer;
  class Receiver;

  const env::Env first_;
  std::unique_ptr<Dealer> dealer_;  // null with one loop
  std::vector<std::unique_ptr<Receiver>> others_;
};

// One loop's part of the limits of the process.
PortOptions PartOf(PortOptions whole, size_t loops);
ClientOptions PartOf(ClientOptions whole, size_t loops);

// For DiskOptions. With several loops, workers must copy all but small reads.
inline uint32_t BlocksReadOnHomeLoop(size_t loops) {
  return loops == 1 ? DiskOptions().blocks_read_on_loop : 8;
}

// TLS for a further loop with this many connections. It shares the certificates of `first`, which
// tls::Wrap has made. Null if that is null.
std::unique_ptr<env::Network> TlsLike(const env::Network* first, const env::Env& env,
                                      size_t connections);

}  // namespace cairn::objects
