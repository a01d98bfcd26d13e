// WitnessKeeper: answers the greetings of witnesses (docs/operating/witness.md).
//
// A witness is listed or added like any member, and then says what it is. It cannot propose. So the
// leader of the first group marks it and publishes its versions, one step for each greeting. The
// leader also tells it which groups exist.
#pragma once

#include <cstdint>
#include <string>

#include "src/cluster/member/groups/map_follower.h"
#include "src/cluster/member/host_loop.h"
#include "src/cluster/witness/frames.h"
#include "src/env/log_limit.h"

namespace cairn::member {

class WitnessKeeper {
 public:
  // All outlive it.
  WitnessKeeper(HostLoop& host, MapFollower& map) : host_(host), map_(map) {}

  void OnGreeting(NodeId from, const witness::Greeting& greeting);

 private:
  void Admit(GroupMember& first, const membership::Member& member,
             const witness::Greeting& greeting);
  void WarnOfRefusal(NodeId id, const std::string& why);
  void MaybeSendRoster(GroupMember& first, NodeId to, const witness::Greeting& greeting);
  std::string Roster(GroupMember& first, uint64_t incarnation) const;
  void KeepLastWord(GroupMember& first, raft::EntryId noted);
  env::Time Deadline() const;

  HostLoop& host_;
  MapFollower& map_;
  const GroupOptions& options_ = host_.options();
  bool proposing_ = false;
  bool refreshing_ = false;
  int greetings_without_leader_ = 0;
  raft::EntryId last_word_;  // written since the start
  env::LogLimit refusal_limit_;
};

}  // namespace cairn::member
