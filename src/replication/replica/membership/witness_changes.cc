#include "src/replication/replica/membership/witness_changes.h"

#include <algorithm>

namespace cairn::replica {

std::optional<raft::ConfChange> NextWitnessChange(const raft::NodeStatus& status, NodeId wanted) {
  const raft::ConfState& conf = status.conf;
  for (const NodeId id : conf.witnesses) {
    if (id != wanted) return raft::ConfChange{raft::ConfChangeKind::kRemove, id};
  }
  if (wanted == kNobody) return std::nullopt;
  if (conf.witnesses.empty()) return raft::ConfChange{raft::ConfChangeKind::kAddWitness, wanted};
  const auto peer = std::ranges::find(status.peers, wanted, &raft::PeerStatus::id);
  const bool answers = peer != status.peers.end() && peer->caught_up;
  if (!answers || !std::ranges::binary_search(conf.learners, wanted)) return std::nullopt;
  return raft::ConfChange{raft::ConfChangeKind::kAddVoter, wanted};
}

}  // namespace cairn::replica
