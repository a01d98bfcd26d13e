// Transport: sends frames between the members of a cluster over streams. It knows members,
// connections and queues; its users interpret the frames. docs/reference/formats/wire.md#peers
// describes the format.
//
// Each member dials two connections to every other member, one per channel. It sends only on
// connections that it dialled and receives only on those that it accepted. So heartbeats and votes
// never wait for bulk data.
//
// A handshake carries the format version, the cluster id, and the ids of the sender and the
// expected receiver. A stranger is refused, and both sides log the reason. A broken connection is
// dialled again with backoff.
//
// Frames may be lost when a connection breaks or a queue is full. They are never altered, thanks to
// a checksum. Within a channel of one connection they are never duplicated or reordered.
//
// All calls and events happen on the executor's thread.
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "src/base/bytes.h"
#include "src/base/check.h"
#include "src/base/duration_histogram.h"
#include "src/base/types.h"
#include "src/env/env.h"

namespace cairn::transport {

enum class Channel : uint8_t { kControl = 0, kBulk = 1 };

// The payload is `head` followed by the slices of `body`. The slices are written to the socket
// without a copy.
struct Frame {
  uint8_t kind = 0;
  std::string head;
  std::vector<SharedBytes> body;
};

// May call the transport from within these calls, but must not destroy it there.
class Receiver {
 public:
  virtual ~Receiver() = default;
  // A complete frame with a valid checksum. `payload` may be kept; it shares the block in which it
  // arrived.
  virtual void OnFrame(NodeId from, uint8_t kind, SharedBytes payload) = 0;
  // Both channels to the peer are now open, or one of them broke. In that case the other one is
  // closed too, and queued frames are lost. Not called for a peer that was removed.
  virtual void OnPeerConnected(NodeId peer) = 0;
  virtual void OnPeerDisconnected(NodeId peer, const Status& why) = 0;

  // An unknown node of this cluster dials and says where it can be reached. The member should
  // accept every node that is not known to have left. That very node may be about to tell it of the
  // change that adds the node (dissertation 4.1). kAdded: AddPeer was called.
  enum class Stranger : uint8_t { kUnknown, kRemoved, kAdded };
  virtual Stranger OnStranger(NodeId /*node*/, const std::vector<std::string>& /*urls*/) {
    return Stranger::kUnknown;
  }
  // Whether this node is known to have left the cluster.
  virtual bool WasRemoved(NodeId /*node*/) const { return false; }
  // A node of another cluster is looking for this node. It is refused.
  virtual void OnSoughtByAnotherCluster(NodeId /*node*/) {}
  // A known node dials and says where it can be reached, because it may have moved.
  virtual void OnAnnounced(NodeId /*node*/, const std::vector<std::string>& /*urls*/) {}
  // `peer` says that this member was removed from the cluster.
  virtual void OnRemovedBy(NodeId /*peer*/) {}
  // OnSoughtByAnotherCluster, with all that the node says of itself.
  virtual void OnSought(ClusterId /*cluster*/, NodeId node,
                        const std::vector<std::string>& /*urls*/) {
    OnSoughtByAnotherCluster(node);
  }
};

// The range of format versions in which members write data for each other:
// docs/operating/versions.md.
struct FormatRange {
  uint32_t lowest = 1;
  uint32_t highest = 1;
};

// What messages tell the operator to do, in the words of the program's own settings.
struct Advice {
  std::string wrong_cluster =
      "check the members' addresses at both, and whether one of them has lost its data";
  std::string wrong_node = "check the members' addresses at both";
};

struct Options {
  ClusterId cluster;
  NodeId self;
  std::string self_name;
  std::vector<std::string> self_urls;  // where other members reach this one
  // The answer to anyone who asks who is in the cluster (introduction_client.h). If empty, nobody
  // gets an answer.
  std::function<std::string()> introduction;
  std::vector<env::Address> listen;
  size_t max_frame_bytes = 64 << 20;
  // The limits of a channel's queue. When it is full, Send drops the frame and returns false.
  size_t max_control_queue_bytes = 4 << 20;
  size_t max_bulk_queue_bytes = 64 << 20;
  env::Duration min_backoff = env::milliseconds(20);
  env::Duration max_backoff = env::milliseconds(1000);
  env::Duration handshake_timeout = env::seconds(5);
  // A peer that leaves this many pings in a row unanswered is considered dead and dialled again.
  env::Duration ping_interval = env::seconds(1);
  int max_unanswered_pings = 5;
  // `formats` is what this program can read and write; peers are told. `agreed_format` is the
  // version that the cluster has agreed on. A peer that does not know it is refused.
  FormatRange formats = {};
  std::function<uint32_t()> agreed_format = [] { return 1u; };
  // A refused peer still accepts our own connections. This says which frames may go to a peer whose
  // highest format is below ours. Null: all.
  std::function<bool(NodeId peer, const Frame&)> may_send_to_older = {};
  // Runs before that, for each new connection to such a peer. It must not use the transport.
  std::function<void(NodeId peer, uint32_t highest_format)> on_older_connected = {};
  Advice advice = {};
  // This node does not know its cluster yet. It reports every dialler to OnSought, and refuses it.
  // That is no fault, so neither side warns.
  bool seeks_cluster = false;
};

struct PeerStats {
  // The same bounds as in etcd.
  static constexpr auto kRoundTripBounds = DoublingBounds<16>(env::microseconds(100));

  NodeId peer;
  bool connected = false;
  uint64_t bytes_sent = 0, bytes_received = 0, frames_sent = 0, frames_received = 0,
           frames_dropped = 0;
  env::Duration round_trip{0};                      // the last one measured; 0 when unknown
  DurationHistogram round_trips{kRoundTripBounds};  // all that were measured
  std::string last_error;
  env::Time connected_since;  // valid while connected
};

// The part of a transport that a replica needs. The simulator implements it to insert a lossy link.
class Sender {
 public:
  virtual ~Sender() = default;
  // Queues the frame, which is written at the end of the turn or by Flush. False: the frame was
  // dropped, because the channel is not open, its queue is full, or the frame exceeds
  // max_frame_bytes.
  virtual bool Send(NodeId to, Channel channel, Frame frame) = 0;
  // The same, but a frame that is refused stays as it is.
  virtual bool Offer(NodeId to, Channel channel, Frame& frame) { return Send(to, channel, frame); }
  // Writes the queued frames now. Call it before a sync that blocks the loop.
  virtual void Flush() = 0;
};

class Transport : public Sender {
 public:
  // Starts listening immediately. `receiver` must outlive the transport.
  static Result<std::unique_ptr<Transport>> Create(env::Env env, Options options,
                                                   Receiver* receiver);

  // Starts to dial. The addresses (at least one) are tried in turn.
  virtual void AddPeer(NodeId peer, std::vector<env::Address> addresses) = 0;
  // Keeps a connection if its address is still in the list.
  virtual void UpdatePeer(NodeId peer, std::vector<env::Address> addresses) = 0;
  virtual void RemovePeer(NodeId peer) = 0;
  // Sorted by NodeId.
  virtual std::vector<PeerStats> stats() const = 0;
  // The bound addresses of Options::listen. A port 0 is replaced by the port that the system chose.
  virtual std::vector<env::Address> BoundTo() const = 0;
  // The cluster has another id from now on. Open connections stay.
  virtual void SetCluster(ClusterId /*cluster*/) { CHECK(false, "this transport keeps its id"); }
};

}  // namespace cairn::transport
