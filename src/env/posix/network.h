// TCP and unix sockets on a Loop.
#pragma once

#include <map>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "src/env/network.h"
#include "src/env/posix/address.h"
#include "src/env/posix/listener.h"
#include "src/env/posix/loop.h"

namespace cairn::env::posix {

class SocketStream;

// Resolves each name on its own thread, created at the first dial. Listen asks the resolver
// directly, because it runs at startup. While a lookup is slow, the previous result is used. Must
// outlive its streams and listeners; the loop must outlive it.
class PosixNetwork final : public Network {
 public:
  explicit PosixNetwork(Loop& loop) : loop_(loop) {}
  PosixNetwork(const PosixNetwork&) = delete;
  PosixNetwork& operator=(const PosixNetwork&) = delete;
  ~PosixNetwork() override;

  Result<std::unique_ptr<Listener>> Listen(const Address& address, AcceptHandler accept) override;
  std::unique_ptr<Stream> Connect(const Address& address) override;

 private:
  struct Lookup {
    std::unique_ptr<Worker> worker;
    bool under_way = false;
    std::vector<SocketAddress> last;
    std::vector<std::pair<SocketStream*, FdToken>> waiting;  // may be destroyed meanwhile
  };
  void Begin(const ParsedAddress& address, Lookup& lookup);

  Loop& loop_;
  const AllListeners listeners_ = std::make_shared<AllListeners::element_type>();
  std::map<std::string, Lookup> lookups_;  // by host and port
};

}  // namespace cairn::env::posix
