// LeadershipTransfers: clients that wait until leadership has moved to another member. The core
// does the work (src/raft/transfer.cc) and always ends it: the other member leads, or the core
// gives up.
#pragma once

#include <optional>
#include <vector>

#include "src/raft/raw_node.h"
#include "src/replication/replica/options.h"
#include "src/replication/replica/replica.h"
#include "src/replication/replica/turns.h"

namespace cairn::replica {

class LeadershipTransfers {
 public:
  using Done = Replica::TransferDone;

  LeadershipTransfers(const Options& options, raft::RawNode& node, Turns& turns)
      : options_(options), node_(node), turns_(turns) {}

  // As Replica::TransferLeadership.
  void Begin(NodeId to, Done done);
  // Called at each tick, and when the leader has changed: answers the transfers that are decided.
  void Review();
  // Takes out all waiting transfers when the replica stops.
  std::vector<Done> TakeAll();

 private:
  struct Transfer {
    NodeId to;  // kNobody: any other member
    Term term;  // the term in which this member led when the transfer was requested
    // The core was told to transfer to `to`. Before that, another transfer was under way.
    bool begun = false;
    env::Time deadline;
    Done done;
  };

  Status MayBegin() const;
  std::optional<Status> OutcomeOf(Transfer& transfer);

  const Options& options_;
  raft::RawNode& node_;
  Turns& turns_;
  std::vector<Transfer> transfers_;
};

}  // namespace cairn::replica
