// Mover: brings the configuration of a named store's group to what the map wants. Each copy has
// one, which is idle unless the store is moving. docs/internals/leadership.md#groups says why the
// steps are safe.
//
//   who            step
//   a new copy     announces itself in the map
//   the leader     adds it as a learner, and promotes it when it has caught up
//   the leader     hands over, if it is not wanted itself
//   an old copy    takes no more calls, and tells the leader when it has answered the last one
//   the leader     removes it, and then ends the move in the map
//
// Each step follows from the map and the configuration, so any leader can take the next one.
#pragma once

#include <cstdint>
#include <functional>
#include <optional>
#include <set>

#include "src/cluster/member/group_scope.h"
#include "src/cluster/placement/map_commands.h"
#include "src/cluster/placement/store_map.h"
#include "src/env/routine.h"
#include "src/replication/replica/replica.h"

namespace cairn::member {

class HostLoop;

// Whether all wanted members with data vote, so that the others are no longer needed.
bool AllWantedVote(const placement::StoreRecord& record, const raft::ConfState& conf);

class Mover {
 public:
  // All outlive it. It becomes the replica's conf handler. For `has_open_calls`, see GroupObserver.
  Mover(HostLoop& host, GroupScope& scope, replica::Replica& replica,
        const placement::StoreRecord& record, const replica::Settings& settings,
        std::function<bool()> has_open_calls);
  Mover(const Mover&) = delete;
  Mover& operator=(const Mover&) = delete;

  void OnRecordChanged();
  void OnDrained(NodeId member, uint64_t generation);

 private:
  env::Routine<> Move();
  env::Routine<> Step();
  env::Routine<> Lead(const raft::NodeStatus& status);
  std::optional<raft::ConfChange> NextChange(const raft::NodeStatus& status) const;
  std::optional<raft::ConfChange> NextRemoval(const raft::NodeStatus& status) const;
  bool IsUpToDate(const raft::NodeStatus& status, NodeId id) const;
  bool CanSpare(const raft::NodeStatus& status, NodeId id) const;
  bool Arrived(const raft::NodeStatus& status) const;
  env::Routine<> HandOver(const raft::NodeStatus& status);
  env::Routine<> EndMove();
  env::Routine<> Tell(const placement::MapCommand& command);
  bool Succeeded(const char* step, const Status& outcome) const;
  env::Time Deadline() const;

  HostLoop& host_;
  GroupScope& scope_;
  replica::Replica& replica_;
  const placement::StoreRecord& record_;
  const replica::Settings& settings_;
  const std::function<bool()> has_open_calls_;
  const NodeId self_;
  Term fresh_in_;  // the map was refreshed while this member led in this term

  // Of the copies that leave in one generation.
  struct Leaving {
    uint64_t generation = 0;
    std::set<NodeId> drained = {};
    std::optional<env::Time> since = {};  // when this leader first saw all wanted members vote
  };
  Leaving leaving_;
  std::optional<env::Routine<>> move_;
};

}  // namespace cairn::member
