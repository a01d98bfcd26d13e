#include "src/library/node/own_id.h"

#include "src/raft/conf_change/conf_change.h"

namespace cairn::node {

Result<bool> OwnId::Tick(const raft::NodeStatus& status, const Addresses& peers,
                         const Addresses& callers) {
  constexpr ClusterId kNone;
  Addresses wanted = peers;
  std::erase_if(wanted, [&](const auto& peer) {
    if (status.role == raft::Role::kLeader)
      return !raft::conf_change::Holds(status.conf, peer.first);
    return status.leader != kNobody && status.leader != peer.first;
  });
  inquiry_.Ask(wanted);
  bool unanimous = status.role == raft::Role::kLeader && status.conf_committed;
  ClusterId lowest = proposed_;
  for (const auto& [id, address] : wanted) {
    const Introduction* said = inquiry_.AnswerOf(id);
    if (said && proposed_ != kNone && said->charter.cluster == proposed_) return true;
    const bool takes_part = said && said->sender == id && said->has_group &&
                            said->charter.cluster == shared_ && callers.contains(id) &&
                            callers.at(id) == said->address;
    unanimous &= takes_part && said->proposed_id == proposed_;
    if (!takes_part || said->proposed_id == kNone) continue;
    if (lowest == kNone || said->proposed_id < lowest) lowest = said->proposed_id;
  }
  if (unanimous && proposed_ != kNone) return true;
  if (unanimous) lowest = DrawId(env_.executor.random());
  if (lowest == proposed_) return false;
  if (Status s = directory_.WriteProposedId(lowest); !s.ok()) return s;
  proposed_ = lowest;
  return false;
}

}  // namespace cairn::node
