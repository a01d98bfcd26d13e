// LaneSender: the transport, for all lanes and the main loop. The frames of a lane go through the
// IoQueue, so Send must answer before the transport has. It refuses what the transport would refuse
// now. Frames that then find its queue full wait here, because their senders count on them.
#pragma once

#include <atomic>
#include <deque>
#include <map>
#include <utility>

#include "src/cluster/member/lanes/io_queue.h"
#include "src/net/transport/transport.h"

namespace cairn::member {

class LaneSender final : public transport::Sender {
 public:
  // Both outlive it, but no further turn.
  LaneSender(transport::Sender& transport, IoQueue& queue) : transport_(transport), queue_(queue) {}

  // Only while the lanes wait.
  void SetConnected(NodeId peer, bool connected);

  bool Send(NodeId to, transport::Channel channel, transport::Frame frame) override;
  void Flush() override;

 private:
  struct Way {
    Way(NodeId peer, transport::Channel its_channel) : to(peer), channel(its_channel) {}

    const NodeId to;
    const transport::Channel channel;
    bool connected = false;
    std::atomic<bool> full{false};  // a timer will call Pass
    std::deque<transport::Frame> waiting;
  };

  void Pass(Way& way, int failures);

  transport::Sender& transport_;
  IoQueue& queue_;
  std::map<std::pair<NodeId, transport::Channel>, Way> ways_;
};

}  // namespace cairn::member
