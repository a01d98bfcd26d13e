// Configurations: a node votes and commits by the latest configuration in its log, committed or not
// (dissertation 4.1). If its log starts after that entry, it uses the configuration in its state.
//
// A learner must also have caught up before its promotion (4.2.1). It must hold the log at least up
// to the entry that added it.
//
// With a wrong configuration two majorities may not overlap. But a committed entry is only lost
// after two changes, a crash and an election at the right moments. This checker finds the wrong
// configuration as soon as it is used.
#pragma once

#include <map>
#include <set>
#include <utility>

#include "sim/checkers/node_view.h"
#include "sim/checkers/violations.h"

namespace cairn::sim {

class Configurations {
 public:
  Configurations(Violations& violations, raft::ConfState first)
      : violations_(violations), first_(std::move(first)) {}

  // An entry that changes the members was seen in some log.
  void OnEntry(raft::EntryId id, const raft::ConfState& conf) {
    confs_.try_emplace(id.index).first->second.try_emplace(id.term, conf);
  }
  // `node` holds a leader's log up to here, or once did.
  void OnHeld(NodeId node, LogIndex upto);
  // The node votes and commits by `conf`, which it got from the entry at `at` or from a state as of
  // that entry.
  void OnView(const NodeView& view, LogIndex at, const raft::ConfState& conf);

 private:
  // The last configuration in the log before `before`. If there is none, returns 0 and the first
  // configuration.
  std::pair<LogIndex, const raft::ConfState*> LastBelow(const NodeView& view,
                                                        LogIndex before) const;
  void CheckPromotions(const NodeView& view, LogIndex at, const raft::ConfState& conf);

  Violations& violations_;
  const raft::ConfState first_;
  std::map<LogIndex, std::map<Term, raft::ConfState>> confs_;
  std::map<NodeId, LogIndex> held_;
  std::set<std::pair<LogIndex, Term>> checked_;
};

}  // namespace cairn::sim
