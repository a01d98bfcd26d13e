// OlderPeers: which peers with an older program may get the frames of named stores.
//
// An old program halts at the first group's entry of the agreement. The other groups have no such
// entry, so there it would skip the commands that it does not know. This member may hold such
// commands before it has applied the agreement. So it checks each connection with a linearizable
// read: the cluster must know that the peer is old, which holds up the agreement. The read
// misses a version that the peer published before it went back, if that is not committed yet.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <utility>

#include "src/base/types.h"
#include "src/cluster/version/version.h"
#include "src/env/executor.h"

namespace cairn::member {

class GroupMember;

class OlderPeers {
 public:
  struct Parts {
    env::Executor& executor;              // runs no task after this object's end
    std::function<GroupMember*()> first;  // null while it is closed
    std::function<void(NodeId)> on_passed;
  };
  explicit OlderPeers(Parts parts) : parts_(std::move(parts)) {}

  void OnConnected(NodeId peer, version::Version highest);
  // May run beside the lanes.
  bool MaySendTo(NodeId peer) const;

 private:
  struct Peer {
    uint64_t connection = 0;
    version::Version highest;
    bool passed = false;
  };

  // Repeats until it passes, or the cluster has switched.
  void Check(NodeId peer, uint64_t connection);
  bool Waits(NodeId peer, uint64_t connection) const;
  bool IsTooOld(const Peer& peer) const;

  const Parts parts_;
  std::map<NodeId, Peer> peers_;
};

}  // namespace cairn::member
