// Gate: lets a transport's owner decide whom it talks to, by where each side's data comes from
// (docs/internals/leadership.md#a-clusters-identity).
//
// The transport carries the lineage in the handshake, and repeats it ahead of the first frame after
// each change. So a receiver always knows the lineage that the sender had when it sent a frame.
#pragma once

#include <cstdint>
#include <memory>
#include <optional>

#include "src/base/fields.h"
#include "src/net/transport/transport.h"

namespace cairn::transport {

// Where a member's data comes from.
struct Lineage {
  uint64_t identity = 0;  // of its cluster; 0: none yet
  uint64_t former = 0;    // the identity of the cluster from which this one was recovered
  Term term = {};         // in which a leader last proposed the identity
  bool settled = false;   // the identity is final
  bool blank = false;     // the member has neither an identity nor a history
  // The cluster has data from before release 0.5.0, so a member may have entries without an identity.
  bool mixed = false;
  uint32_t format = 0;  // the highest format version that the member's logs may hold

  friend bool operator==(const Lineage&, const Lineage&) = default;
};

void Fields(auto& io, Is<Lineage> auto& v) {
  io(codec::Fixed(v.identity), codec::Fixed(v.former), v.term, v.settled, v.blank, v.mixed,
     v.format);
  io.SkipRest();
}

// The other end of one connection.
struct Remote {
  NodeId id;
  uint32_t highest_format = 0;
  std::optional<Lineage> lineage = {};  // nothing: its transport has no gate
};

// Its functions must not use the transport.
class Gate {
 public:
  virtual const Lineage& lineage() const = 0;
  // An error refuses or ends the connection. Aborted also tells the peer that it was removed. This
  // runs for each frame, because either lineage may change.
  virtual Status Judge(NodeId peer, const Lineage& theirs) const = 0;
  // These two may change lineage(). False: the frame is lost.
  virtual bool OnSending(const Frame& frame) = 0;
  virtual bool OnReceiving(const Remote& from, uint8_t kind, const SharedBytes& payload) = 0;

 protected:
  ~Gate() = default;
};

// Like Transport::Create. `gate` is null, or outlives the transport.
Result<std::unique_ptr<Transport>> CreateWithGate(env::Env env, Options options, Receiver* receiver,
                                                  Gate* gate);

}  // namespace cairn::transport
