// IoQueue: what the lanes hand to the transport and the log, in order. Unlike the tasks of
// Executor::Post, it can be done early, by a caller who must not overtake it.
#pragma once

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
    if (waiting->empty()) io_.Post([this] { Drain(); });
    waiting->push_back(std::move(task));
  }
  // On the main loop's thread, or after env::EnterMain.
  void Drain() {
    waiting_.Lock()->swap(running_);
    for (env::Task& task : running_) task();
    running_.clear();
  }

 private:
  GroupScope io_;
  env::Guarded<std::vector<env::Task>> waiting_;
  std::vector<env::Task> running_;
};

}  // namespace cairn::member
