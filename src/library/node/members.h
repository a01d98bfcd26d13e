// Members: keeps the connections in step with the roster. At the leader it also decides which
// changes are allowed, and undoes one that is stuck.
#pragma once

#include <map>
#include <string>
#include <string_view>
#include <vector>

#include "src/library/node/settings.h"
#include "src/replication/replica/replica.h"

namespace cairn::node {

class Members {
 public:
  Members(const Settings& settings, const Charter& charter, const Roster& roster,
          replica::Replica& replica, transport::Transport& transport)
      : settings_(settings),
        charter_(charter),
        roster_(roster),
        replica_(replica),
        transport_(transport) {}

  // The address of a member of the roster. The options override the roster, unless it has moved.
  const std::string& AddressOf(NodeId member) const;
  // The other nodes that this one dials, each with its first address.
  Addresses peers() const;
  // The nodes that have called this one, each with the address that it has told.
  const Addresses& announced() const { return announced_; }

  // Connects to new members and new addresses, and drops removed members.
  void Connect();
  transport::Receiver::Stranger OnStranger(NodeId node, const std::vector<std::string>& urls);
  void OnAnnounced(NodeId node, const std::vector<std::string>& urls);

  // The replica's ConfHandler. Aborted: the change is impossible. FailedPrecondition: not now.
  Result<std::vector<raft::ConfChange>> Judge(std::string_view command) const;
  // Once a heartbeat. `misplaced`: see OtherGroups.
  void Tick(bool misplaced);

 private:
  // For each node, the addresses that are tried in turn.
  using Routes = std::map<NodeId, std::vector<env::Address>>;

  Routes WantedRoutes() const;
  Status CheckPossible(const Change& change) const;
  Status CheckAddressIsFree(const Change& change) const;
  Status CheckMajority(raft::ConfChange change) const;
  void UndoIfStuck();

  const Settings& settings_;
  const Charter& charter_;
  const Roster& roster_;
  replica::Replica& replica_;
  transport::Transport& transport_;
  // Whether it dials addresses that only the directory knows. They lead into another group if the
  // directory is the wrong one. So the listed nodes first get time to show that.
  bool trusts_directory_ = false;
  int ticks_ = 0;  // until then
  Routes routes_;  // what the transport knows
  Addresses announced_;
  LogIndex commit_;      // at the last tick
  int stuck_ticks_ = 0;  // a change is uncommitted, and `commit_` has not moved
};

}  // namespace cairn::node
