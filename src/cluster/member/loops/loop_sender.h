// How a group loop sends frames. The transport is on the main loop, so LoopSender must answer before
// the transport has. It refuses what the transport refused a moment ago. Frames that then find the
// transport's queue full wait in a PeerQueue, because their senders count on them.
#pragma once

#include <array>
#include <atomic>
#include <cstdint>
#include <deque>
#include <map>

#include "src/env/guarded.h"
#include "src/env/timer.h"
#include "src/net/transport/transport.h"

namespace cairn::member {

// For one peer, on the main loop.
class PeerQueue {
 public:
  // Both outlive it.
  PeerQueue(env::Executor& main, transport::Sender& transport, NodeId peer)
      : transport_(transport),
        peer_(peer),
        channels_{Channel{env::Timer(main)}, Channel{env::Timer(main)}} {}

  void Add(transport::Channel channel, transport::Frame frame);
  // Drops the frames that wait.
  void SetConnected(bool connected);
  // Any loop may ask.
  bool IsFull(transport::Channel channel) const {
    return channels_[static_cast<size_t>(channel)].full;
  }

 private:
  struct Channel {
    env::Timer again;
    std::deque<transport::Frame> waiting = {};
    std::atomic<bool> full = false;
  };
  void Pass(transport::Channel channel, int failures);

  transport::Sender& transport_;
  const NodeId peer_;
  bool connected_ = false;
  std::array<Channel, 2> channels_;
};

// By peer. The transport never sees these frames, but alerts find a dead member by their number.
using RefusedFrames = env::Guarded<std::map<NodeId, uint64_t>>;

class LoopSender final : public transport::Sender {
 public:
  // Both outlive it.
  LoopSender(env::Executor& main, RefusedFrames& refused) : main_(main), refused_(refused) {}

  // Null: the peer is not connected. The queue lives as long as the tasks of `main`.
  void SetQueue(NodeId peer, PeerQueue* queue) { queues_[peer] = queue; }

  bool Send(NodeId to, transport::Channel channel, transport::Frame frame) override;
  void Flush() override {}

 private:
  env::Executor& main_;
  RefusedFrames& refused_;
  std::map<NodeId, PeerQueue*> queues_;
};

}  // namespace cairn::member
