// ProgressTracker: the Progress of every member of a configuration (the voters of both halves and
// the learners), and what follows from all of them together.
#pragma once

#include <cstdint>
#include <vector>

#include "src/raft/quorum/quorum.h"
#include "src/raft/raw_node.h"
#include "src/raft/tracker/progress.h"
#include "src/raft/types.h"

namespace cairn::raft::tracker {

// All members without duplicates, sorted: the voters of both halves and the learners.
std::vector<NodeId> Members(const ConfState& conf);
quorum::JointConfig Voters(const ConfState& conf);

class ProgressTracker {
 public:
  // Every member starts as Probe at `next`, with `now` (a tick) as the time it was last heard from.
  // There is always a Progress for config.id. If that node is not a member, it is marked as
  // leaving.
  ProgressTracker(const ConfState& conf, LogIndex next, uint64_t now, const Config& config);

  // Switches to another configuration. Members that stay keep their Progress, but a voter that
  // becomes a learner has to catch up again. New members start at `next`. Nodes that are no longer
  // members are marked as leaving.
  void Reconfigure(const ConfState& conf, LogIndex next, uint64_t now, const Config& config);
  // Forgets a leaving node once it knows that `conf_index`, the entry that removes it, is
  // committed. Also forgets nodes that left before the tick `before`. Never forgets `self`.
  void ForgetLeavers(NodeId self, LogIndex conf_index, uint64_t before);

  // Null if the node is unknown.
  Progress* Find(NodeId id);
  const Progress* Find(NodeId id) const;
  // Sorted by id.
  std::vector<Progress>& all() { return all_; }
  const std::vector<Progress>& all() const { return all_; }

  // The index up to which a quorum holds the log durably.
  LogIndex CommittedIndex() const;
  // The same, if the witnesses had noted the entry at `index`.
  LogIndex CommittedIfNoted(LogIndex index) const;
  // The index up to which every member with data, including learners, holds the log durably.
  LogIndex Everywhere() const;
  // The highest round that a quorum has answered.
  uint64_t ConfirmedRound() const;
  // The highest round that a quorum answered with a promise not to vote for a while.
  uint64_t PromisedRound() const;
  // Whether a quorum was heard from after the tick `since`. `self` always counts.
  bool QuorumActive(NodeId self, uint64_t since) const;

 private:
  quorum::JointConfig voters_;
  std::vector<Progress> all_;
};

}  // namespace cairn::raft::tracker
