// Tap: a network that records the frames of all connections that a member accepts. The checkers
// verify these bytes, so they depend neither on the front end's code nor on the client's.
#pragma once

#include <deque>
#include <memory>
#include <string>
#include <vector>

#include "src/env/sim/process.h"

namespace cairn::sim::zk {

struct Frame {
  env::Time at;       // when the member read or wrote its last byte, in the world's time
  std::string bytes;  // without the length
};

// One connection. The first frame in each direction is the handshake.
struct Transcript {
  std::string name;
  std::vector<Frame> received, sent;
};

class Tap final : public env::Network {
 public:
  // `network` is that of the front end's loop.
  Tap(env::sim::Process& process, env::Network& network, std::deque<Transcript>& transcripts)
      : process_(process), network_(network), transcripts_(transcripts) {}

  Result<std::unique_ptr<env::Listener>> Listen(const env::Address& address,
                                                AcceptHandler accept) override;
  std::unique_ptr<env::Stream> Connect(const env::Address& address) override {
    return network_.Connect(address);
  }

 private:
  env::sim::Process& process_;
  env::Network& network_;
  std::deque<Transcript>& transcripts_;
};

}  // namespace cairn::sim::zk
