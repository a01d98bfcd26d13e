// Election safety: at most one leader per term (Raft paper, figure 3). It depends on another rule:
// a node votes for at most one candidate per term, even across crashes (figure 2, section 5.2).
#pragma once

#include <map>
#include <utility>

#include "sim/checkers/node_view.h"
#include "sim/checkers/violations.h"

namespace cairn::sim {

class ElectionSafety {
 public:
  explicit ElectionSafety(Violations& violations) : violations_(violations) {}
  // `node` leads in `term`, as shown by its state or by a message that only a leader sends.
  void OnLeader(size_t node, Term term);
  // `voter` sends a granted vote.
  void OnVote(size_t voter, Term term, size_t candidate);
  // `voter` had lost its promises, and the leader of `term` readmits it. In later terms it may vote
  // again, even where it had voted before (docs/internals/snapshots.md#damage). In `term` its vote
  // belongs to this leader. In earlier terms it may only repeat what it said.
  void Readmitted(size_t voter, Term term);
  void OnView(const NodeView& view) {
    if (view.role == raft::Role::kLeader) OnLeader(view.node, view.term);
  }
  size_t terms_with_leader() const { return leaders_.size(); }

 private:
  Violations& violations_;
  std::map<Term, size_t> leaders_;
  std::map<std::pair<Term, size_t>, size_t> votes_;  // (term, voter) -> candidate
};

}  // namespace cairn::sim
