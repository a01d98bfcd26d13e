// Port: what the users of the data port on one loop have in common. The protocol is in
// docs/reference/formats/wire.md#data-port.
#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <string>

#include "src/base/types.h"
#include "src/env/executor.h"
#include "src/env/network.h"
#include "src/env/time.h"
#include "src/net/bridge/bridges.h"

namespace cairn::objects {

class Authority;
struct Roster;

inline constexpr size_t kPortSecretBytes = 32;
// In a handshake, each side gives its token's id or this one. No token has the id 0.
inline constexpr uint64_t kMemberId = UINT64_MAX;

// Who is at the other end of a connection. The first four are those of pb::TokenRecord::Use.
enum class PeerKind : uint8_t { kUnused, kDataNode, kWorker, kGateway, kMember };

struct Peer {
  std::string address{};  // as this side sees it
  PeerKind kind = PeerKind::kUnused;
  uint64_t token = 0;  // its id; 0 for a member
  std::string name{};  // of that token
};

// Both ends of a connection must have the same cluster and store.
struct PortKey {
  ClusterId cluster;
  uint64_t store = 0;          // the id that the disks know their store by
  std::string secret;          // while it is empty, no connection succeeds
  uint64_t token = kMemberId;  // whose secret it is
};

struct PortOptions {
  // For all buffers of bytes: a quarter each for uploads, downloads, the appends that the DataNode
  // takes, and the reads that it serves. See Extents for what comes on top.
  size_t memory_bytes = size_t{64} << 20;
  // Accepted connections. A chain that is being written has one on each of its remote disks.
  size_t max_connections = 4096;
  // The most extents that uploads have to themselves. Further uploads share one.
  size_t max_own_extents = 128;
  env::Duration stall = env::seconds(1);  // it grows while all disks are slow
  env::Duration seal_after = env::seconds(300);
  // An upload that has no chain for so long fails, and so does a read that no copy answers.
  env::Duration give_up_after = env::seconds(10);
  // The share of a disk's time that repairs, moves and scrubs keep, however busy clients are.
  double background_share = 0.4;
};

// They only rise, except for the last.
struct PortCounters {
  uint64_t uploaded_bytes = 0;  // durable on a whole chain
  uint64_t downloaded_bytes = 0;
  uint64_t appends = 0;  // sent by this writer
  uint64_t resent_bytes = 0;
  uint64_t sealed_extents = 0;
  uint64_t failed_chains = 0;  // extents sealed by a failure, stalls included
  uint64_t stalled_chains = 0;
  uint64_t second_reads = 0;         // the first copy was slow, bad or away
  uint64_t damaged_reads = 0;        // a copy lacked a block, or had a wrong one
  uint64_t pulled_bytes = 0;         // to this node's disks
  uint64_t verified_bytes = 0;       // on them, by scrubs and checks
  uint64_t refused_connections = 0;  // for a wrong key, a bad frame, or a limit
  uint64_t buffered_bytes = 0;       // of memory_bytes, now
};

// It belongs to one loop, and outlives all that is made with it.
struct Port {
  env::Executor& executor;
  env::Network& network;  // with or without TLS
  PortOptions options = {};
  PortKey key = {};  // may be set later; a change ends the connections
  PortCounters counters = {};
  // A change ends the connections of those who have left it. Null: none is known.
  std::shared_ptr<const Roster> roster = nullptr;
  Authority* authority = nullptr;  // whom its servers ask; set it if the port serves tokens
  // `network`, with ways around broken links.
  std::shared_ptr<bridge::Bridges> bridges =
      bridge::Bridges::Make(executor, network, bridge::PortKind::kData);
};

}  // namespace cairn::objects
