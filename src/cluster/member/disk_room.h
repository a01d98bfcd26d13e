// DiskRoom: knows which members' disks are nearly full. A member whose disk is tells all others.
//
// A group takes new data while a majority of its voters is within reach and has room. So one small
// disk holds nobody up: its member stops at last, and returns when it has room. But no majority
// fills up, and the group goes on serving reads and deletes.
//
// This is no part of any state, so nothing must be disarmed. Front ends ask before they propose
// (Replica::DisksAreFull), and entries on their way are still applied.
#pragma once

#include <cstdint>
#include <map>

#include "src/base/types.h"
#include "src/env/timer.h"

namespace cairn::member {

class GroupMember;
class HostLoop;

// Each loop has one, for its own groups.
class DiskRoom {
 public:
  explicit DiskRoom(HostLoop& host);

  // `from` has sent kNearlyFullNotice.
  void OnNotice(NodeId from);
  // Whether the group must refuse new data. Cheap while no disk is nearly full.
  bool Refuses(GroupMember& group) const;

 private:
  struct Removal {
    int64_t revision = 0;  // of the compaction
    env::Time since;
  };

  void Check();
  void MakeRoom(GroupMember& group);

  HostLoop& host_;
  bool full_ = false;                       // for a group of this loop, at the last check
  std::map<NodeId, env::Time> full_until_;  // this member too
  std::map<GroupId, Removal> removing_;     // the last one that was requested
  env::Timer timer_;
};

}  // namespace cairn::member
