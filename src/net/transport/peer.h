// Peer: another member as seen by this one. It has two connections dialled to that member and two
// accepted from it, and it checks whether the member answers.
#pragma once

#include <array>
#include <cstdint>
#include <memory>
#include <vector>

#include "src/env/env.h"
#include "src/net/transport/incoming.h"
#include "src/net/transport/outgoing.h"
#include "src/net/transport/transport.h"
#include "src/net/transport/wire.h"

namespace cairn::transport {

inline constexpr size_t kChannels = 2;

class Peer final : private Outgoing::Owner {
 public:
  Peer(env::Env env, const Options& options, NodeId id, const std::vector<env::Address>& addresses,
       Receiver* receiver, Gate* gate);
  Peer(const Peer&) = delete;
  Peer& operator=(const Peer&) = delete;

  bool Send(Channel channel, Frame&& frame) {
    return outgoing(channel).Push(FrameClass::kMessage, std::move(frame));
  }
  void Flush();
  void SetAddresses(const std::vector<env::Address>& addresses);
  // Stores a connection accepted from the peer. Returns the one that it replaces, if any, already
  // closed.
  std::unique_ptr<Incoming> SetIncoming(std::unique_ptr<Incoming> incoming);
  // Removes the connection from the peer and returns it. Null if the peer does not have it (any
  // more).
  std::unique_ptr<Incoming> TakeIncoming(const Incoming& incoming);
  // After this, nothing is sent, received or reported.
  void Close();

  // Answers the peer's ping.
  void OnPing(const Ping& ping) {
    outgoing(Channel::kControl).Push(FrameClass::kPong, EncodePing(ping));
  }
  void OnPong(const Ping& pong);
  // Runs at each ping interval. Sends a ping, or drops the connections if the peer has stopped
  // answering.
  void OnPingTime();

  PeerStats* mutable_stats() { return &stats_; }
  const PeerStats& stats() const { return stats_; }

 private:
  void OnOutgoingOpen(Channel channel) override;
  void OnOutgoingBroken(Channel channel, const Status& why) override;
  void OnRemovedByPeer() override { receiver_->OnRemovedBy(id_); }
  Outgoing& outgoing(Channel channel) { return *outgoing_[static_cast<size_t>(channel)]; }
  void SendPing();

  const env::Env env_;
  const Options& options_;
  const NodeId id_;
  Receiver* const receiver_;
  PeerStats stats_;
  std::array<std::unique_ptr<Outgoing>, kChannels> outgoing_;
  std::array<std::unique_ptr<Incoming>, kChannels> incoming_;
  uint64_t last_ping_ = 0;
  uint64_t last_pong_ = 0;
  // Counts pings, not time. So a member that was paused does not blame its peers.
  int unanswered_pings_ = 0;
};

}  // namespace cairn::transport
