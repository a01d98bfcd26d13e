// GroupLanes: the lanes of a member (src/env/lanes.h), and which group runs on which.
#pragma once

#include <deque>
#include <functional>
#include <memory>
#include <span>
#include <vector>

#include "src/cluster/member/group_scope.h"
#include "src/cluster/member/lanes/io_queue.h"
#include "src/cluster/member/member_options.h"
#include "src/env/side_loop.h"

namespace cairn::member {

class GroupLanes {
 public:
  // The lanes start in a later turn. `read_until` is the main loop's GroupOptions::read_until.
  GroupLanes(const env::Env& main, const LoopOptions& options,
             std::function<env::Time()> read_until);
  GroupLanes(const GroupLanes&) = delete;
  GroupLanes& operator=(const GroupLanes&) = delete;

  // Each lane ends its turn, and has no further one.
  void End();

  bool any() const { return !loops_.empty(); }
  // As in HostView.
  std::span<env::Executor* const> executors() const { return executors_; }
  env::Lane LaneOf(GroupId id) const;

  // The network is always the main loop's.
  env::Env EnvOf(env::Lane lane) const;
  IoQueue& queue() { return queue_; }
  // GroupOptions::read_until for the calling lane. It also covers the frames that wait for that lane.
  env::Time ReadUntil();

 private:
  struct Reading {
    env::Time until;
    bool asked = false;
  };

  const env::Env main_;
  const std::function<env::Time()> read_until_;
  const std::vector<std::unique_ptr<env::SideLoop>> loops_;  // from lane 1 on
  // These are by lane.
  std::deque<GroupScope> scopes_;
  std::vector<env::Executor*> executors_;
  std::vector<Reading> readings_;
  IoQueue queue_;
};

}  // namespace cairn::member
