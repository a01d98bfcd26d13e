// LossyLink: sits between a member's replicas and its transport. It loses, duplicates, delays and
// so reorders whole frames, which streams alone never do. It also shows the checkers what the
// member promises to others.
#pragma once

#include <functional>
#include <memory>
#include <utility>

#include "sim/options.h"
#include "src/base/lifetime.h"
#include "src/env/sim/process.h"
#include "src/net/transport/transport.h"
#include "src/raft/message.h"

namespace cairn::sim {

class LossyLink final : public transport::Sender {
 public:
  using Listener = std::function<void(GroupId, const raft::Message&)>;

  // All arguments must outlive the link. `faults` may change at any time.
  LossyLink(env::sim::Process& process, transport::Sender& to, const LinkFaults& faults,
            Listener listener)
      : process_(process), to_(to), faults_(faults), listener_(std::move(listener)) {}

  bool Send(NodeId to, transport::Channel channel, transport::Frame frame) override;
  void Flush() override { to_.Flush(); }

 private:
  void Listen(const transport::Frame& frame);
  void Later(NodeId to, transport::Channel channel, transport::Frame frame);

  env::sim::Process& process_;
  transport::Sender& to_;
  const LinkFaults& faults_;
  const Listener listener_;
  Lifetime lifetime_;
};

}  // namespace cairn::sim
