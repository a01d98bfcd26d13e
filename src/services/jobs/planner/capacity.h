// What one run of Dispatch knows of the workers' room, and of the accounts' shares in it.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <string_view>
#include <utility>
#include <vector>

#include "src/services/jobs/planner/worker_table.h"

namespace cairn::jobs {

// Such a reduce cannot give up its room until a map has had some.
bool WaitsForMaps(const LiveAttempt& attempt, TaskTable& task_table);

// A worker, and what is taken of its budgets.
struct WorkerCapacity {
  WorkerCapacity(LiveWorker& its_worker, TaskTable& task_table);
  void Add(const LiveAttempt& attempt, TaskTable& task_table);

  uint64_t session() const { return worker->beat.session(); }
  // Whether it could run such a task, if it had no other.
  bool CanRun(const PlannedJob& job, bool reduce) const;
  // The disk that it would have left, if no other job used any.
  uint64_t DiskFor(const PlannedJob& job) const;
  bool HasMemory(const PlannedStage& stage) const;
  bool HasDisk(const PlannedStage& stage) const { return used_disk + stage.disk_bytes < disk; }
  // Whether waiting would free nothing for the job.
  bool IsLeftTo(const PlannedJob& job) const {
    return running.empty() && kept.size() == kept.count(job.record.id());
  }

  LiveWorker* worker;
  uint32_t free = 0;     // slots that may be given now
  uint32_t waiting = 0;  // its reduces that wait for maps
  uint64_t memory, used_memory = 0;
  uint64_t waiting_memory = 0;        // of those reduces
  uint64_t map_memory = 0;            // what they must leave for the largest map
  uint64_t disk, used_disk = 0;       // with what its attempts will probably need
  std::set<uint64_t> running;         // jobs with attempts here
  std::map<uint64_t, uint64_t> kept;  // bytes that jobs have here besides those; never 0
};

// An account's share is the larger of its parts of all slots and of all memory. A user of the cluster
// counts as an account.
class Shares {
 public:
  void AddWorker(const WorkerCapacity& capacity);
  void Add(const PlannedJob& job, uint64_t memory_bytes, int attempts);
  double Of(const PlannedJob& job) const;

  // The attempts that must end so that a task of `job` fits on `capacity`. Nothing if that would not make
  // the shares more even. So two accounts never take the same room back and forth.
  std::optional<std::vector<LiveAttempt*>> Victims(const PlannedJob& job, uint64_t memory_bytes,
                                                   const WorkerCapacity& capacity,
                                                   TaskTable& task_table) const;
  // False if Victims can find none.
  bool AnyExceeds(const PlannedJob& job, uint64_t memory_bytes) const;

 private:
  using Owner = std::pair<std::string_view, uint64_t>;
  struct Use {
    double slots = 0, memory = 0;
  };

  static Owner OwnerOf(const PlannedJob& job) {
    return {job.record.account(), job.record.user_id()};
  }
  double ShareOf(const Use& use) const;
  double With(const PlannedJob& job, Use more) const;

  Use all_;
  std::map<Owner, Use> used_;
};

}  // namespace cairn::jobs
