// HostParts: the parts that the process shares with each of its groups. They outlive the groups.
// They are the main loop's, but a lane may call the functions other than has_open_calls.
#pragma once

#include <functional>

#include "src/cluster/leader/leader_members.h"
#include "src/cluster/member/groups/map_follower.h"
#include "src/cluster/member/member_log.h"
#include "src/cluster/member/member_options.h"
#include "src/env/env.h"

namespace cairn::member {

class GroupLanes;
class GroupMember;

struct HostParts {
  env::Executor& loop;  // the process's own
  env::Env env;         // its tasks and timers end with the Host
  const HostOptions& options;
  bool alone = false;  // like HostOptions::alone_at_start, but kept up to date
  mvcc::MemoryBudget& budget;
  replica::Neighbours& neighbours;
  GroupLanes& lanes;
  MemberLog& log;
  MapFollower& map;
  leader::ConnectedSince connected_since;
  std::function<void(GroupId)> check_store;  // there is a sign that the store's files are damaged
  std::function<void(GroupId)> reopen;       // closes the group in a later turn, and opens it again
  // The configuration in force has changed, or the group's rejoin request has ended.
  std::function<void(GroupId)> conf_changed;
  std::function<void()> serving_changed;             // GroupMember::serves()
  std::function<bool(GroupId)> has_open_calls;       // see GroupObserver
  std::function<void(const Status& why)> halt;       // ends the replicas of all groups at once
  std::function<void()> restart;                     // HostOptions::restart, in a later turn
  std::function<bool(GroupMember&)> disks_are_full;  // DiskRoom::Refuses

  bool Reaches(NodeId id) const { return id == options.self || connected_since(id).has_value(); }
};

}  // namespace cairn::member
