#include "src/services/jobs/planner/dispatch.h"

#include <algorithm>
#include <array>
#include <map>
#include <optional>
#include <string>
#include <tuple>
#include <utility>
#include <vector>

#include "src/base/mutation.h"
#include "src/services/jobs/planner/capacity.h"
#include "src/services/jobs/records/records.h"

namespace cairn::jobs {
namespace {

constexpr size_t kRetriesConsidered = 64;
constexpr uint32_t kMapsBeforeShuffle = 20;  // one in so many must be done

bool HasFailedOn(const PlannedTask& task, const LiveWorker& worker) {
  return std::ranges::any_of(task.failed_on,
                             [&](const std::string* name) { return *name == worker.beat.name(); });
}

std::string MebibytesText(uint64_t bytes) {
  return std::to_string((bytes + (1 << 20) - 1) >> 20) + " MiB";
}

class Dispatcher {
 public:
  Dispatcher(env::Time now, const PlannerOptions& options, TaskTable& task_table,
             WorkerTable& worker_table, PlannerCounts* counts)
      : now_(now),
        options_(options),
        task_table_(task_table),
        worker_table_(worker_table),
        counts_(*counts) {}

  void Run() {
    Survey();
    for (const bool far_too : {false, true}) {
      // A slot for each worker in turn, so that a job spreads over the machines.
      for (bool gave = true; gave;) {
        gave = false;
        for (WorkerCapacity& capacity : capacities_)
          gave |= capacity.free > 0 && Give(capacity, far_too);
      }
    }
    SortContenders();
    for (Contender& contender : contenders_) Attend(contender);
    BreakDeadlock();
    MakeWayForMaps();
    SecondSlowTasks();
  }

 private:
  // A job with tasks that wait.
  struct Contender {
    PlannedJob* job = nullptr;
    uint32_t running = 0;
    uint32_t working = 0;                    // those that do not wait for maps
    std::array<uint64_t, 2> most_disk = {};  // of WorkerCapacity::DiskFor, by stage
    double share = 0;
    // Not empty: nothing of it can work until one of these has more disk, or a slot.
    std::vector<const WorkerCapacity*> full = {};
  };
  struct Choice {
    enum Place { kAny, kNear, kFar };
    bool reduce;
    uint32_t index;
    Place place = kAny;
  };

  void Survey() {
    std::map<uint64_t, Contender> of_job;
    for (auto& [session, worker] : worker_table_.workers()) {
      shares_.AddWorker(capacities_.emplace_back(worker, task_table_));
      slots_ += worker.beat.slots();
      waiting_ += capacities_.back().waiting;
      for (auto& [id, attempt] : worker.attempts) {
        if (!attempt.wanted()) continue;
        const uint64_t job = attempt.task().job();
        ++of_job[job].running;
        if (!WaitsForMaps(attempt, task_table_)) ++of_job[job].working;
        if (attempt.takes_slot())
          shares_.Add(*task_table_.Find(job), attempt.told.memory_bytes(), 1);
      }
    }
    std::ranges::stable_sort(capacities_, std::ranges::greater(), &WorkerCapacity::free);
    for (auto& [id, job] : task_table_.live()) {
      job.waits_for.clear();
      if (!job.loaded || (job.inherited && worker_table_.counting()) || Yields(job) || !Admit(job))
        continue;
      if (!job.stage(false).has_waiting() && !job.stage(true).has_waiting()) {
        job.waits_since.reset();
        continue;
      }
      contenders_.push_back(of_job[id]);
      contenders_.back().job = &job;
      for (WorkerCapacity& capacity : capacities_) Measure(contenders_.back(), capacity);
    }
  }

  static void Measure(Contender& contender, WorkerCapacity& capacity) {
    const PlannedJob& job = *contender.job;
    for (const bool reduce : {false, true}) {
      uint64_t& most = contender.most_disk[reduce ? 1 : 0];
      if (capacity.CanRun(job, reduce)) most = std::max(most, capacity.DiskFor(job));
    }
    if (job.stage(false).has_waiting() && capacity.CanRun(job, false))
      capacity.map_memory = std::max(capacity.map_memory, job.stage(false).memory_bytes);
  }

  // A task that wants more memory than any worker has gets all of the largest, which lowers its
  // limit. Its part never shrinks, because a larger worker may only be away.
  bool Admit(PlannedJob& job) const {
    uint64_t most = 0;
    for (const WorkerCapacity& capacity : capacities_)
      most = std::max(most, capacity.worker->beat.memory_bytes());
    for (PlannedStage& stage : job.stages) {
      if (most > 0 && most < stage.wanted_memory && worker_table_.counting()) return false;
      stage.memory_bytes = std::max(stage.memory_bytes, std::min(stage.wanted_memory, most));
    }
    return true;
  }

  // ---- Free room

  // The account with the least share comes first, then its job with the fewest attempts.
  void SortContenders() {
    for (Contender& contender : contenders_) contender.share = shares_.Of(*contender.job);
    std::ranges::sort(contenders_, {}, [](const Contender& contender) {
      return std::tuple(contender.share, contender.running, contender.job->claim == 0,
                        contender.job->record.id());
    });
  }

  bool Give(WorkerCapacity& capacity, bool far_too) {
    SortContenders();
    for (Contender& contender : contenders_) {
      PlannedJob& job = *contender.job;
      const std::optional<Choice> choice =
          Choose(contender, capacity, MayReduceEarly(job, capacity));
      if (!choice || !(capacity.HasDisk(job.stage(choice->reduce)) || capacity.IsLeftTo(job)))
        continue;
      if (!capacity.HasMemory(job.stage(choice->reduce))) {
        if (job.claim != capacity.session()) continue;
        capacity.free = 0;
        return false;
      }
      // Its turn does not pass to another job only because its input is far from here.
      if (choice->place == Choice::kFar && !far_too) return false;
      if (choice->place == Choice::kNear) ++counts_.near_maps;
      Start(capacity, job, choice->reduce, choice->index);
      job.claim = 0;
      ++contender.running;
      ++contender.working;
      return true;
    }
    return false;
  }

  // The estimate of the disk may be too high. So the workers with the most room are always tried.
  static bool Suits(const Contender& contender, bool reduce, const WorkerCapacity& capacity) {
    const PlannedJob& job = *contender.job;
    return capacity.CanRun(job, reduce) &&
           capacity.DiskFor(job) >=
               std::min(job.stage(reduce).disk_bytes, contender.most_disk[reduce ? 1 : 0] / 4 * 3);
  }

  // The task that the job would start there, given the room.
  std::optional<Choice> Choose(const Contender& contender, const WorkerCapacity& capacity,
                               bool early) const {
    PlannedJob& job = *contender.job;
    const auto& [maps, reduces] = job.stages;
    const bool may_map = Suits(contender, false, capacity);
    if (const auto map = may_map ? Retry(contender, false, capacity) : std::nullopt)
      return Choice{false, *map};
    if ((early || maps.open == 0) && Suits(contender, true, capacity)) {
      if (const auto reduce = Retry(contender, true, capacity)) return Choice{true, *reduce};
      if (!reduces.fresh.empty()) return Choice{true, *reduces.fresh.begin()};
    }
    if (!may_map || maps.fresh.empty()) return std::nullopt;
    if (const auto near = job.near.find(capacity.worker->beat.node()); near != job.near.end()) {
      std::deque<uint32_t>& queue = near->second;
      while (!queue.empty() && !maps.fresh.contains(queue.front())) queue.pop_front();
      if (!queue.empty()) return Choice{false, queue.front(), Choice::kNear};
    }
    return Choice{false, *maps.fresh.begin(), Choice::kFar};
  }

  // A task shuns the workers on which it has failed, as long as another will have a slot for it.
  std::optional<uint32_t> Retry(const Contender& contender, bool reduce,
                                const WorkerCapacity& capacity) const {
    const PlannedStage& stage = contender.job->stage(reduce);
    size_t considered = 0;
    for (const uint32_t index : stage.again) {
      const PlannedTask& task = stage.tasks[index];
      const auto is_better = [&](const WorkerCapacity& other) {
        return other.worker->beat.slots() > other.waiting && !HasFailedOn(task, *other.worker) &&
               Suits(contender, reduce, other);
      };
      if (!HasFailedOn(task, *capacity.worker) || std::ranges::none_of(capacities_, is_better))
        return index;
      if (++considered == kRetriesConsidered) break;
    }
    return std::nullopt;
  }

  bool MayReduceEarly(const PlannedJob& job, const WorkerCapacity& capacity) const {
    const auto& [maps, reduces] = job.stages;
    const size_t done = maps.tasks.size() - maps.open;
    const uint32_t part = maps.has_waiting() ? 4 : 2;
    return !job.cramped && done * kMapsBeforeShuffle >= maps.tasks.size() &&
           waiting_ < slots_ / part && capacity.HasMemory(reduces) && capacity.HasDisk(reduces) &&
           capacity.waiting_memory + reduces.memory_bytes <=
               std::min(capacity.memory / 2, capacity.memory - capacity.map_memory);
  }

  void Start(WorkerCapacity& capacity, PlannedJob& job, bool reduce, uint32_t index) {
    LiveAttempt& attempt = worker_table_.Assign(*capacity.worker, job, reduce, index);
    attempt.last_resort = !capacity.HasDisk(job.stage(reduce));
    capacity.Add(attempt, task_table_);
    shares_.Add(job, attempt.told.memory_bytes(), 1);
    ++counts_.attempts;
    if (WaitsForMaps(attempt, task_table_)) ++waiting_;
  }

  // ---- Jobs that still wait

  // Finds what the job lacks, and makes room for it if that is due.
  void Attend(Contender& contender) {
    PlannedJob& job = *contender.job;
    const PlannedStage& stage = job.stage(job.stage(false).open == 0);
    if (slots_ == 0 && !worker_table_.counting()) job.waits_for = "a worker";
    if (!stage.has_waiting() || slots_ == 0) return job.waits_since.reset();
    std::vector<const WorkerCapacity*> busy, full;
    for (const WorkerCapacity& capacity : capacities_) {
      if (Choose(contender, capacity, /*early=*/false))
        (capacity.HasDisk(stage) || capacity.IsLeftTo(job) ? busy : full).push_back(&capacity);
    }
    Claim(contender, stage, busy);
    if (!job.waits_since) job.waits_since = now_;
    const env::Duration waited = now_ - *job.waits_since;
    if (waited >= options_.preempt_after) Preempt(job, stage, busy);
    if (contender.working > 0) return;
    // Waiting reduces free no slot by themselves, and MakeWayForMaps leaves them half of all.
    const auto is_blocked = [&](const WorkerCapacity* capacity) {
      return capacity->waiting >= capacity->worker->beat.slots() && waiting_ <= slots_ / 2;
    };
    if (std::ranges::all_of(busy, is_blocked)) {
      contender.full = busy;  // first, because a waiting reduce loses the least
      contender.full.insert(contender.full.end(), full.begin(), full.end());
    }
    if (std::min(waited, now_ - job.changed) < options_.grace) return;
    const auto lacks_only_memory = [](const WorkerCapacity* capacity) {
      return capacity->worker->BusySlots() < capacity->worker->beat.slots();
    };
    if (std::ranges::any_of(busy, lacks_only_memory)) {
      job.waits_for = MebibytesText(stage.memory_bytes) + " of a worker's memory";
    } else if (!busy.empty()) {
      job.waits_for = "a free slot";
    } else if (!full.empty()) {
      job.waits_for = "about " + MebibytesText(stage.disk_bytes) + " of a worker's disk";
    } else {
      job.waits_for = "a worker with " + MebibytesText(stage.memory_bytes) + " of memory";
    }
  }

  // Without a claim, small tasks would take all memory as it becomes free, and a large one never run.
  static void Claim(const Contender& contender, const PlannedStage& stage,
                    const std::vector<const WorkerCapacity*>& busy) {
    const WorkerCapacity* best = nullptr;
    for (const WorkerCapacity* capacity : busy) {
      if (capacity->waiting_memory + stage.memory_bytes > capacity->memory) continue;
      if (capacity->session() == contender.job->claim) return;
      if (best == nullptr ||
          capacity->memory + best->used_memory > best->memory + capacity->used_memory)
        best = capacity;
    }
    contender.job->claim = best != nullptr && contender.working == 0 ? best->session() : 0;
  }

  // For one task at a time. While its room is becoming free, that worker needs no further victim.
  void Preempt(PlannedJob& job, const PlannedStage& stage,
               const std::vector<const WorkerCapacity*>& busy) {
    if (has_preempted_ || !shares_.AnyExceeds(job, stage.memory_bytes)) return;
    std::optional<std::vector<LiveAttempt*>> fewest;
    for (const WorkerCapacity* capacity : busy) {
      auto victims = shares_.Victims(job, stage.memory_bytes, *capacity, task_table_);
      if (!victims || (fewest && victims->size() >= fewest->size())) continue;
      fewest = std::move(victims);
      job.claim = capacity->session();
    }
    if (!fewest) return;
    for (LiveAttempt* attempt : *fewest) worker_table_.Cancel(*attempt);
    counts_.preemptions += fewest->size();
    has_preempted_ = !fewest->empty();
  }

  // Jobs free their disk only when they end. If all on a worker wait for more, the youngest gives way.
  void BreakDeadlock() {
    if (evicting_ || MUTATION("jobs-disk-deadlock")) return;
    std::map<uint64_t, const Contender*> stuck;
    for (const Contender& contender : contenders_) {
      if (!contender.full.empty()) stuck[contender.job->record.id()] = &contender;
    }
    for (const auto& [id, contender] : stuck) {
      const auto may_go = [&, oldest = id](uint64_t other) {
        const PlannedJob* job = task_table_.Find(other);
        return other >= oldest && job != nullptr && (stuck.contains(other) || job->yields_to != 0);
      };
      for (const WorkerCapacity* capacity : contender->full) {
        if (std::ranges::all_of(capacity->running, may_go) &&
            std::ranges::all_of(capacity->kept,
                                [&](const auto& kept) { return may_go(kept.first); }))
          return Evict(*capacity, id);
      }
    }
  }

  // First the reduces that wait there, and then files.
  void Evict(const WorkerCapacity& capacity, uint64_t for_job) {
    const bool files = capacity.running.empty();
    PlannedJob& victim =
        *task_table_.Find(files ? capacity.kept.rbegin()->first : *capacity.running.rbegin());
    victim.cramped = true;
    for (const WorkerCapacity& each : capacities_) {
      for (auto& [id, attempt] : each.worker->attempts) {
        if (attempt.task().job() == victim.record.id()) worker_table_.Cancel(attempt);
      }
    }
    if (!files) return;
    victim.yields_to = for_job;
    victim.evicted_from = capacity.session();
    ++counts_.evictions;
  }

  // An eviction ends when the worker has dropped the files, and the records say that they are lost.
  bool Yields(PlannedJob& job) {
    if (job.yields_to == 0) return false;
    const auto capacity =
        std::ranges::find(capacities_, job.evicted_from, &WorkerCapacity::session);
    const bool dropped = capacity == capacities_.end() || !capacity->kept.contains(job.record.id());
    if (dropped && !job.files_of.contains(job.evicted_from)) job.evicted_from = 0;
    evicting_ |= job.evicted_from != 0;
    if (job.evicted_from == 0 && !task_table_.live().contains(job.yields_to)) job.yields_to = 0;
    if (job.yields_to != 0)
      job.waits_for = "the end of an older job, which needs the workers' disks";
    return job.yields_to != 0;
  }

  // Workers or map files were lost, or a job has come. Waiting reduces now have over half of the
  // slots, or the memory that a map needs. The youngest have fetched the least.
  void MakeWayForMaps() {
    const auto has_waiting_maps = [](const Contender& contender) {
      return contender.job->stage(false).has_waiting();
    };
    if (waiting_ == 0 || std::ranges::none_of(contenders_, has_waiting_maps)) return;
    std::vector<std::pair<WorkerCapacity*, LiveAttempt*>> waiting;
    for (WorkerCapacity& capacity : capacities_) {
      for (auto& [id, attempt] : capacity.worker->attempts) {
        if (WaitsForMaps(attempt, task_table_)) waiting.emplace_back(&capacity, &attempt);
      }
    }
    std::ranges::stable_sort(waiting, std::ranges::greater(),
                             [](const auto& each) { return each.second->began; });
    size_t left = waiting.size();
    for (const auto& [capacity, attempt] : waiting) {
      if (left <= slots_ / 2 && capacity->waiting_memory + capacity->map_memory <= capacity->memory)
        continue;
      worker_table_.Cancel(*attempt);
      capacity->waiting_memory -= attempt->told.memory_bytes();
      --left;
    }
  }

  // ---- Slow tasks

  // Whether a new attempt would probably end first. Progress counts input, so one that hangs may
  // seem to be nearly done.
  bool IsSlow(const PlannedJob& job, const LiveAttempt& attempt) const {
    const bool reduce = attempt.task().reduce();
    const PlannedStage& stage = job.stage(reduce);
    if (!StageOf(job.record, reduce).speculative() || stage.timed == 0 || stage.has_waiting() ||
        (reduce && job.stage(false).open > 0)) {
      return false;
    }
    const env::Duration usual = stage.time / stage.timed;
    const env::Duration age =
        now_ - (reduce ? std::max(attempt.began, job.maps_closed) : attempt.began);
    if (age < options_.slow_after || age <= usual) return false;
    const double progress = attempt.told.progress();
    return age > 3 * usual || (1 - progress) * age > progress * usual;
  }

  // A tenth of the slots at most, because the first attempt often wins after all.
  void SecondSlowTasks() {
    if (worker_table_.counting()) return;  // Admit may not have set a job's memory yet
    if (std::ranges::all_of(capacities_,
                            [](const WorkerCapacity& capacity) { return capacity.free == 0; }))
      return;
    uint32_t doubled = 0;
    std::vector<std::pair<const LiveWorker*, const LiveAttempt*>> slow;
    for (const WorkerCapacity& capacity : capacities_) {
      for (const auto& [id, attempt] : capacity.worker->attempts) {
        if (!attempt.wanted()) continue;
        PlannedJob& job = *task_table_.Find(attempt.task().job());
        const PlannedTask& task = job.task(attempt.task());
        if (task.running > 1) {
          ++doubled;
        } else if (!task.seconded && IsSlow(job, attempt)) {
          slow.emplace_back(capacity.worker, &attempt);
        }
      }
    }
    uint32_t seconds = doubled / 2;
    for (const auto& [worker, attempt] : slow) {
      if (seconds >= std::max(slots_ / 10, 1U)) return;
      const jobspb::TaskId& id = attempt->task();
      PlannedJob& job = *task_table_.Find(id.job());
      for (WorkerCapacity& capacity : capacities_) {
        const PlannedStage& stage = job.stage(id.reduce());
        if (capacity.free == 0 || capacity.worker == worker ||
            HasFailedOn(job.task(id), *capacity.worker) || !capacity.CanRun(job, id.reduce()) ||
            !capacity.HasMemory(stage) || !capacity.HasDisk(stage) || job.yields_to != 0) {
          continue;
        }
        job.task(id).seconded = true;
        ++seconds;
        ++counts_.second_attempts;
        Start(capacity, job, id.reduce(), id.index());
        break;
      }
    }
  }

  const env::Time now_;
  const PlannerOptions& options_;
  TaskTable& task_table_;
  WorkerTable& worker_table_;
  PlannerCounts& counts_;
  std::vector<WorkerCapacity> capacities_;  // one for each worker
  std::vector<Contender> contenders_;
  uint32_t slots_ = 0;
  uint32_t waiting_ = 0;
  Shares shares_;
  bool has_preempted_ = false;
  bool evicting_ = false;
};

}  // namespace

void Dispatch(env::Time now, const PlannerOptions& options, TaskTable& task_table,
              WorkerTable& worker_table, PlannerCounts* counts) {
  Dispatcher(now, options, task_table, worker_table, counts).Run();
}

}  // namespace cairn::jobs
