// Outgoing: the connection that this member dials to a peer for one channel. It dials, shakes hands
// and sends for as long as the object lives. When the connection breaks, it waits and dials again.
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "src/base/rotation.h"
#include "src/env/env.h"
#include "src/env/log_limit.h"
#include "src/env/timer.h"
#include "src/net/transport/send_queue.h"
#include "src/net/transport/transport.h"
#include "src/net/transport/wire.h"

namespace cairn::transport {

class Outgoing final : private env::StreamHandler {
 public:
  class Owner {
   public:
    // The handshake is done and frames may be sent, or the open connection broke. Outgoing does
    // nothing after these calls, so the owner may do anything.
    virtual void OnOutgoingOpen(Channel channel) = 0;
    virtual void OnOutgoingBroken(Channel channel, const Status& why) = 0;
    // The peer refuses us because we are no longer a member. Outgoing does nothing after this call
    // either.
    virtual void OnRemovedByPeer() = 0;

   protected:
    ~Owner() = default;
  };

  // Counts sent and lost frames in `stats`. `stats` and `options` must outlive this object.
  Outgoing(env::Env env, const Options& options, NodeId peer, Channel channel,
           std::vector<env::Address> addresses, PeerStats* stats, Owner* owner, Gate* gate);

  bool open() const { return state_ == State::kOpen; }
  // Closes the connection only if its address is no longer in the list.
  void SetAddresses(std::vector<env::Address> addresses);
  // The peer has just connected to us, so it is reachable. A dial that waits for its backoff starts
  // now. A dial that has been unanswered for long is restarted, because it was meant for the peer
  // before its restart.
  void OnPeerHeard();
  // Queues a frame. Returns false, and counts the frame as dropped, if it cannot be sent. It is
  // not moved then.
  bool Push(FrameClass frame_class, Frame&& frame);
  // Writes as much of the queue as the stream accepts.
  void Flush();
  // Drops the connection and dials again. An `expected` break is not logged.
  void Break(const Status& why, bool expected = false);
  // Closes the connection for good. The owner gets no calls afterwards.
  void Close();

 private:
  enum class State { kWaiting, kConnecting, kHandshake, kOpen, kClosed };

  void OnConnected() override;
  void OnData(std::string_view bytes) override;
  void OnWritable() override;
  void OnClosed(const Status& why) override;

  void Dial();
  void DialAt(env::Time at);
  Status CheckAnswer(const Answer& answer) const;
  std::string ReasonOf(const Answer& answer) const;
  bool PassGate(FrameClass frame_class, const Frame& frame);
  bool Withholds(FrameClass frame_class, const Frame& frame) const;
  // When to dial after the current connection ended. Also moves to the next address and increases
  // the backoff.
  env::Time NextDial();
  // Both channels open and break together, so only the control channel logs.
  void LogOpen();
  void LogBroken(const Status& why, bool was_open);

  const env::Env env_;
  const Options& options_;
  const NodeId peer_;
  const Channel channel_;
  const size_t max_queue_bytes_;
  std::vector<env::Address> addresses_;
  PeerStats* const stats_;
  Owner* const owner_;
  Gate* const gate_;  // may be null

  State state_ = State::kWaiting;
  uint16_t version_ = 0;                 // of the open connection
  bool peer_is_older_ = false;           // its highest format is below ours
  std::unique_ptr<env::Stream> stream_;  // null while waiting
  HandshakeReader answer_{HandshakeReader::Kind::kAnswer};
  std::optional<Lineage> theirs_;  // from the answer
  Lineage told_;                   // ours, as the peer knows it from this connection
  SendQueue queue_;
  uint64_t next_frame_ = 0;          // the number of the next frame on this connection
  bool blocked_ = false;             // waiting for OnWritable
  env::Timer timer_{env_.executor};  // for the next dial, or the timeout of the current one
  Rotation<env::Address> rotation_{addresses_};
  env::Address dialled_;
  env::Duration backoff_;
  env::Time dialled_at_;
  // A dial was restarted because the peer had connected to us. This happens at most once between
  // open connections. On a slow network, two members could otherwise interrupt each other forever.
  bool interrupted_ = false;
  std::optional<env::Time> open_since_;
  bool has_been_open_ = false;
  std::vector<std::string> told_reasons_;  // of this outage; each is logged once
  env::LogLimit lost_limit_;
  env::Time quiet_until_;  // failed dials are no news before this, as when the peer restarts
};

}  // namespace cairn::transport
