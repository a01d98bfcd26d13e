// ConfProposer: a leader decides which membership changes enter the log. The handler decides what a
// command means for the configuration, and the core knows which configuration is in force.
#pragma once

#include <string_view>
#include <utility>

#include "src/base/bytes.h"
#include "src/raft/raw_node.h"
#include "src/replication/replica/replica.h"

namespace cairn::replica {

// The error for a change that is refused, or taken back, for this reason.
Status CannotChangeMembers(std::string_view why);

class ConfProposer {
 public:
  ConfProposer(raft::RawNode& node, const StateMachine& machine) : node_(node), machine_(machine) {}

  void SetHandler(Replica::ConfHandler handler) { handler_ = std::move(handler); }

  // Appends a tagged command as a change, or returns the errors of Replica::ProposeConfChange. Only
  // as the leader.
  Result<raft::EntryId> Propose(const SharedBytes& command);
  // As Replica::UndoConfChange.
  Result<raft::EntryId> Undo(std::string_view command);

 private:
  raft::RawNode& node_;
  const StateMachine& machine_;
  Replica::ConfHandler handler_;
};

}  // namespace cairn::replica
