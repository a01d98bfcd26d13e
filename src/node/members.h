// Members: keeps the connections in step with the roster. At the leader it also decides which
// changes are allowed, and undoes one that is stuck.
#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "src/node/settings.h"
#include "src/replica/replica.h"

namespace cairn::node {

class Members {
 public:
  Members(const Settings& settings, const Roster& roster, replica::Replica& replica,
          transport::Transport& transport)
      : settings_(settings), roster_(roster), replica_(replica), transport_(transport) {}

  // Connects to new members, and drops removed ones.
  void Connect();
  transport::Receiver::Stranger OnStranger(NodeId node, const std::vector<std::string>& urls);

  // The replica's ConfHandler. Aborted: the change is impossible. FailedPrecondition: not now.
  Result<std::vector<raft::ConfChange>> Judge(std::string_view command) const;
  // Once a heartbeat.
  void Tick();

 private:
  Status CheckPossible(const Change& change) const;
  Status CheckMajority(raft::ConfChange change) const;
  void UndoIfStuck();

  const Settings& settings_;
  const Roster& roster_;
  replica::Replica& replica_;
  transport::Transport& transport_;
  Addresses peers_;      // what the transport knows
  LogIndex commit_;      // at the last tick
  int stuck_ticks_ = 0;  // a change is uncommitted, and `commit_` has not moved
};

}  // namespace cairn::node
