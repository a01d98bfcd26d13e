// Controller: keeps each store's number of copies when members join or leave the cluster. It works
// beside the leader of the first group, and only says where copies are wanted. That is in the map,
// so a successor has nothing to take over. Each group then moves itself (mover.h).
#pragma once

#include <map>
#include <vector>

#include "src/cluster/background/runner.h"
#include "src/cluster/member/groups/map_follower.h"
#include "src/cluster/member/host_loop.h"

namespace cairn::member {

class Controller {
 public:
  // Both outlive it.
  Controller(HostLoop& host, MapFollower& map) : host_(host), map_(map) {}

  // Run a pass about once in an election timeout, while Leads.
  bool Leads() const;
  env::Routine<Status> Pass(background::Job& job);

 private:
  std::vector<env::Future<Status>> ProposeMoves();

  HostLoop& host_;
  MapFollower& map_;
  std::map<GroupId, env::Time> begun_;  // its own moves that have not ended
};

}  // namespace cairn::member
