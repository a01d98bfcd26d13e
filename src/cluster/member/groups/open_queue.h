// OpenQueue: opens the files of groups on workers, several side by side. Groups that somebody waits
// for go first. So a store answers soon after a start, however many others there are.
#pragma once

#include <array>
#include <cstdint>
#include <map>
#include <memory>
#include <utility>

#include "src/base/types.h"
#include "src/env/executor.h"

namespace cairn::member {

class OpenQueue {
 public:
  enum class Asker : uint8_t { kClient, kPeer, kNobody };  // the most urgent first

  explicit OpenQueue(env::Executor& executor) : executor_(executor) {}

  // Runs `work` on a worker, and then `done` on the loop. A group has one job at a time.
  void Add(GroupId group, env::Task work, env::Task done);
  // Does nothing unless the group's job still waits.
  void Prioritize(GroupId group, Asker asker);

 private:
  // Opening mostly waits for the disk's syncs, which the file system joins.
  static constexpr size_t kSideBySide = 4;

  using Rank = std::pair<Asker, int64_t>;
  struct Job {
    GroupId group;
    env::Task work;
    env::Task done;
  };
  struct Slot {
    std::unique_ptr<env::Worker> worker;
    bool busy = false;
  };
  void Start();

  env::Executor& executor_;
  std::map<Rank, Job> waiting_;
  std::map<GroupId, Rank> ranks_;  // of those
  int64_t calls_ = 0;
  std::array<Slot, kSideBySide> slots_;
};

}  // namespace cairn::member
