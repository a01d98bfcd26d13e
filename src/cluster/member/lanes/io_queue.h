// IoQueue: what the lanes hand to the transport and the log, in order. Unlike the tasks of
// Executor::Post, it can be done early, by a caller who must not overtake it.
#pragma once

#include <bitset>
#include <utility>
#include <vector>

#include "src/cluster/member/group_scope.h"
#include "src/env/guarded.h"

namespace cairn::member {

class IoQueue {
 public:
  explicit IoQueue(env::Executor& io) : io_(io) {}

  // Its tasks end with this object.
  env::Executor& executor() { return io_; }

  // On any lane. `task` must not use this queue.
  void Add(env::Task task) {
    const auto waiting = waiting_.Lock();
    waiting->tasks.push_back(std::move(task));
    // Each lane posts, because a post wakes the loop only when its sender's turn ends.
    if (!waiting->posted[env::CurrentLane()]) io_.Post([this] { Drain(); });
    waiting->posted.set(env::CurrentLane());
  }
  // On the main loop's thread, or after env::EnterMain.
  void Drain() {
    {
      const auto waiting = waiting_.Lock();
      waiting->tasks.swap(running_);
      waiting->posted.reset();
    }
    for (env::Task& task : running_) task();
    running_.clear();
  }

 private:
  struct Waiting {
    std::vector<env::Task> tasks;
    std::bitset<env::kMostLanes + 1> posted;
  };

  GroupScope io_;
  env::Guarded<Waiting> waiting_;
  std::vector<env::Task> running_;
};

}  // namespace cairn::member
