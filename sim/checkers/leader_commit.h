// Leader commit: a leader moves its commit index only to an entry of its own term, which commits
// earlier entries too (Raft paper, section 5.4.2). Figure 8 shows the mistake of counting the
// copies of an older entry. It loses a committed entry only after three more leader changes. This
// checker finds it immediately.
//
// A leader also commits only what a majority has acknowledged to it. In a joint configuration that
// applies to both halves (dissertation 4.3). A node that has lost its promises acknowledges nothing
// (docs/internals/snapshots.md#damage). So it does not count, whatever log it reports to the
// leader.
#pragma once

#include <map>
#include <span>
#include <utility>
#include <vector>

#include "sim/checkers/node_view.h"
#include "sim/checkers/violations.h"

namespace cairn::sim {

class LeaderCommit {
 public:
  explicit LeaderCommit(Violations& violations) : violations_(violations) {}
  void OnView(const NodeView& view);

  // How a leader commits, according to its state.
  struct Majority {
    LogIndex commit, stable;
    std::vector<size_t> voters, outgoing;  // `outgoing` is only used in a joint configuration
    LogIndex conf_index;                   // the entry with this configuration
  };
  // `view.node` leads. It must not change the members before it has committed an entry of its term
  // (Ongaro, raft-dev, 2015).
  void OnMajority(const NodeView& view, Majority now);
  // `node` tells the leader of `term` that it durably holds the leader's log up to `match`.
  void OnAcknowledged(size_t node, Term term, LogIndex match);

 private:
  struct Leading {
    uint64_t life = 0;
    Term term;
    LogIndex commit;
  };
  struct Counting {
    uint64_t life = 0;
    Term term;
    Majority last;
  };
  size_t Holders(std::span<const size_t> voters, const NodeView& view, const Majority& now) const;

  Violations& violations_;
  std::map<size_t, Leading> leading_;    // nodes that led at their last view
  std::map<size_t, Counting> counting_;  // the same
  std::map<std::pair<size_t, Term>, LogIndex> acknowledged_;
};

}  // namespace cairn::sim
