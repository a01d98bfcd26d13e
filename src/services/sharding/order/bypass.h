// Bypass: sends frames through a third member while there is no connection to their receiver.
//
// It uses a way only after a probe has come back on it. So frames for a dead member are still
// refused, and their calls can safely go elsewhere.
//
// A frame that overtook another would break its link. So when the connection is back, new frames
// wait here until a last probe has followed the old ones. The links' windows limit them.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <string_view>
#include <vector>

#include "src/env/executor.h"
#include "src/net/transport/transport.h"

namespace cairn::member {
class HostView;
}

namespace cairn::sharding {

class Bypass {
 public:
  // Gets the frames that have come through a third member.
  using Receiver = std::function<void(NodeId from, uint8_t kind, std::string_view payload)>;

  Bypass(env::Executor& executor, member::HostView& host, Receiver receiver);
  Bypass(const Bypass&) = delete;
  Bypass& operator=(const Bypass&) = delete;
  ~Bypass();

  // Like transport::Sender::Send on the bulk channel, for a frame without a body.
  bool Send(NodeId to, transport::Frame frame);

 private:
  struct Way {
    NodeId via = kNobody;
    int silent_ticks = 0, idle_ticks = 0;
    uint64_t last_probe = 0;  // not 0: frames are held until its echo
    std::vector<transport::Frame> held;
  };

  bool SendVia(NodeId via, NodeId to, uint8_t kind, std::string_view payload);
  void OnFrame(NodeId neighbour, const SharedBytes& frame);
  void OnEcho(NodeId from, NodeId via, uint64_t probe);
  // Forgets the third member.
  void Leave(NodeId to, Way& way);
  void Probe(NodeId to, Way& way, const std::vector<transport::PeerStats>& peers);
  void TickLater();
  void Tick();

  env::Executor& executor_;
  member::HostView& host_;
  const Receiver receiver_;
  std::map<NodeId, Way> ways_;  // to members for which a frame was refused
  uint64_t probes_ = 0;
  env::TimerId timer_;
};

}  // namespace cairn::sharding
