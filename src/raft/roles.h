// The roles, each with the state that only it needs. A role change creates the new state and drops
// the old one, so nothing outdated remains. All role changes are in roles.cc.
#pragma once

#include <cstdint>
#include <optional>
#include <utility>
#include <variant>
#include <vector>

#include "src/base/ring.h"
#include "src/raft/early_appends.h"
#include "src/raft/quorum/quorum.h"
#include "src/raft/read_lease.h"
#include "src/raft/tracker/tracker.h"
#include "src/raft/types.h"

namespace cairn::raft {

// The votes received in one election. Only the first answer of each voter counts.
class Ballot {
 public:
  void Record(NodeId id, bool granted);
  std::optional<bool> Of(NodeId id) const;
  const std::vector<std::pair<NodeId, bool>>& votes() const { return votes_; }
  quorum::VoteResult Result(const quorum::JointConfig& voters) const {
    return voters.Result([this](NodeId id) { return Of(id); });
  }

 private:
  std::vector<std::pair<NodeId, bool>> votes_;
};

// A read that a follower has forwarded to its leader.
struct ForwardedRead {
  ReadId id;
  uint64_t since = 0;  // tick
};

struct Follower {
  NodeId leader;  // of this term; kNobody when unknown
  // The log up to here was compared with the leader's in this term, and they are equal.
  LogIndex verified;
  // The highest `match` acknowledged in this term, including acknowledgements that wait for a
  // write.
  LogIndex promised;
  bool ack_due = false;      // an AppendEntries has not been answered yet
  uint64_t ack_round = 0;    // the highest round in those AppendEntries
  uint64_t heard_round = 0;  // the highest round of an answered heartbeat
  LogIndex readmitted_at;    // index from Readmission, see rejoin.cc; 0: none yet
  bool behind = false;       // the last AppendEntries ended before the leader's commit index
  Ring<ForwardedRead> reads;
  EarlyAppends early;  // of this term
  // The tick at which the connection to the leader broke, if nothing was heard from it since.
  std::optional<uint64_t> leader_lost;
};

struct PreCandidate {
  Ballot ballot;
};

struct Candidate {
  Ballot ballot;  // contains our own vote once that is durable
};

// A read that waits for confirmation of leadership, by a round that began after the read was
// registered.
struct PendingRead {
  ReadId id;
  NodeId from;  // the node that asked: this one or a follower
  LogIndex index;
  uint64_t round = 0;
};

// A leadership transfer in progress.
struct Transfer {
  NodeId to;
  uint64_t since = 0;  // tick
};

struct Leader {
  tracker::ProgressTracker tracker;
  LogIndex term_start;           // index of the no-op; no earlier entry is of this term
  size_t uncommitted_bytes = 0;  // entries of this term only
  uint32_t heartbeat_elapsed = 0;
  bool heartbeat_due = false;
  uint64_t round = 1;       // the latest round that has begun
  Ring<PendingRead> reads;  // in order of rounds; reads with round + 1 wait for that round to begin
  ReadLease lease;
  bool round_due = false;      // begin a round even if no read needs one
  uint64_t conf_appended = 0;  // tick at which the current configuration took effect
  std::optional<Transfer> transfer;
  std::optional<uint64_t> transfer_failed;  // tick at which the last transfer was given up
};

using RoleState = std::variant<Follower, PreCandidate, Candidate, Leader>;

}  // namespace cairn::raft
