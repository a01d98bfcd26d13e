// GroupLoops: lets the groups of a process apply their entries side by side. All groups that have
// enough of them in a turn share one *round* at its end. The main loop does its part of the round,
// and waits for the other loops. So no other code of the main loop ever runs beside them.
#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <memory>
#include <mutex>
#include <vector>

#include "src/base/types.h"
#include "src/env/side_loop.h"

namespace cairn::replica {

class GroupLoops {
 public:
  struct Options {
    env::Loops* source = nullptr;  // only the constructor uses it
    size_t count = 1;              // with the main loop
    // Waking a loop costs as much as many small commands. These are weights (throttle.h).
    uint64_t least_for_group = 8;
    uint64_t least_for_loop = 64;
  };

  class Job {
   public:
    // On any of the loops. It may touch only its own group.
    virtual void RunAside() = 0;
    // On the main loop, once all jobs of the round have run. It must destroy no job.
    virtual void Settle() = 0;

   protected:
    ~Job() = default;
  };

  GroupLoops(env::Executor& main, const Options& options);

  const Options& options() const { return options_; }
  // For the next round. A group has one job.
  void Add(GroupId group, Job& job, uint64_t weight);
  void Remove(GroupId group) { waiting_.erase(group); }

  bool in_round() const { return in_round_; }
  // Jobs hold this while they use the main loop's executor. It is recursive, because a cancelled
  // task may use the executor as it is destroyed.
  using Lock = std::unique_lock<std::recursive_mutex>;
  Lock LockExecutor() { return Lock(mutex_); }

 private:
  struct Waiting {
    Job* job = nullptr;
    uint64_t weight = 0;
  };
  void RunRound();

  const Options options_;
  // In order, so that under a steady load a group stays on one loop, and in its caches.
  std::map<GroupId, Waiting> waiting_;
  bool in_round_ = false;
  std::recursive_mutex mutex_;
  env::TurnTask round_;
  std::vector<std::unique_ptr<env::SideLoop>> sides_;
};

}  // namespace cairn::replica
