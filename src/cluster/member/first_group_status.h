// FirstGroupStatus: what the main loop knows of the first group. That group's loop sends it before any
// frame that depends on it, so the transport never waits for the default store.
#pragma once

#include <memory>
#include <vector>

#include "src/cluster/member/cluster_state.h"
#include "src/raft/raw_node.h"

namespace cairn::member {

struct FirstGroupStatus {
  std::shared_ptr<const ClusterState> cluster;
  raft::NodeStatus raft;
  std::vector<membership::Member> added;  // by changes that are in the log, but not applied yet
  bool rejoining = false;                 // as MemberLog's
};

}  // namespace cairn::member
