// Spec: figure 2 of the paper, written once more and as short as possible. It says how each kind of
// step may change terms, votes, logs and commit indexes. Every step of the real core that the
// explorer takes must be one of these. So everything that follows from this specification also
// holds for the core.
//
// The specification knows nothing about messages, progress or pending writes. Instead it remembers
// the past (history variables):
//
// - who led each term, with which log
// - who asked for votes, with which log
// - which votes were durable
// - which entries were committed
//
// A witness stores one id. Here it has the whole log that ends with this id, so figure 2 applies to
// it unchanged. Its three rules (docs/operating/witness.md) come on top.
#pragma once

#include <string>
#include <vector>

#include "src/raft/raw_node.h"

namespace cairn::raft::model {

// A node as the specification sees it.
struct AbstractNode {
  Term term;
  NodeId vote;
  bool leads = false;
  std::vector<Term> log;  // terms of the entries 1, 2, ...
  LogIndex commit;
  ConfState conf;  // the current configuration
  // The state on its disk.
  Term durable_term;
  NodeId durable_vote;
  std::vector<Term> durable_log;
  bool witness = false;
};

class Spec {
 public:
  // A node went from `before` to `after` without a crash. `all` are all nodes after the step. Its
  // commits in this step count under the configuration before the step. If the step requested a new
  // configuration, they count under the one after it.
  void Stepped(NodeId id, const AbstractNode& before, const AbstractNode& after,
               const std::vector<const AbstractNode*>& all, bool conf_asked_for);
  // The node has crashed and restarted.
  void Restarted(const AbstractNode& before, const AbstractNode& after) const;

  // The leader of `term` may have waited in vain for a voter.
  void RanOutOfPatience(Term term) { FindReign(term)->impatient = true; }
  // The log that ends with `last`, which a leader must have appended.
  std::vector<Term> LogUpTo(EntryId last) const;

  void AppendTo(std::string* fingerprint) const;
  const std::vector<Term>& committed() const { return committed_; }

 private:
  struct Election {
    Term term;
    NodeId candidate;
    EntryId last;                // end of the candidate's log when it asked
    std::vector<NodeId> voters;  // nodes with a durable vote for the candidate
  };
  struct Reign {
    Term term;
    NodeId leader;
    std::vector<Term> log;  // the leader's log in this term
    LogIndex commit;
    bool impatient = false;
  };
  Election* FindElection(Term term, NodeId candidate);
  Reign* FindReign(Term term);
  void CheckTermAndVote(NodeId id, const AbstractNode& before, const AbstractNode& after);
  void CheckElection(NodeId id, const AbstractNode& before, const AbstractNode& after);
  void CheckLog(const AbstractNode& before, const AbstractNode& after);
  void CheckCommit(const AbstractNode& before, const AbstractNode& after,
                   const std::vector<const AbstractNode*>& all, const ConfState& conf);
  void CheckWitness(const AbstractNode& before, const AbstractNode& after,
                    const std::vector<const AbstractNode*>& all);

  std::vector<Election> elections_;
  std::vector<Reign> reigns_;
  std::vector<Term> committed_;
  std::vector<Term> committed_in_;  // the term in which each entry was committed
};

}  // namespace cairn::raft::model
