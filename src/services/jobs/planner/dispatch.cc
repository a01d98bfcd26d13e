#include "src/services/jobs/planner/dispatch.h"

#include <algorithm>
#include <map>
#include <optional>
#include <utility>
#include <vector>

#include "src/services/jobs/records/records.h"

namespace cairn::jobs {
namespace {

constexpr size_t kRetriesConsidered = 64;
constexpr uint32_t kMapsBeforeShuffle = 20;  // one in so many must be done

bool HasFailedOn(const PlannedTask& task, const LiveWorker& worker) {
  return std::ranges::any_of(task.failed_on,
                             [&](const std::string* name) { return *name == worker.beat.name(); });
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
        for (Seat& seat : seats_) gave |= seat.free > 0 && Give(seat, far_too);
      }
    }
    MakeWayForMaps();
    SecondSlowTasks();
  }

 private:
  struct Seat {
    LiveWorker* worker = nullptr;
    uint32_t free = 0;     // slots that may be given now
    uint32_t waiting = 0;  // its reduces that wait for maps
  };
  struct Contender {
    PlannedJob* job = nullptr;
    uint32_t running = 0;
  };

  // Such a reduce cannot give up its slot until a map has had one.
  bool WaitsForMaps(const LiveAttempt& attempt) {
    return attempt.wanted() && attempt.task().reduce() &&
           attempt.told.phase() == jobspb::Beat::Running::FETCHING &&
           task_table_.Find(attempt.task().job())->stage(false).open > 0;
  }

  void Survey() {
    std::map<uint64_t, uint32_t> running;
    for (auto& [session, worker] : worker_table_.workers()) {
      Seat& seat = seats_.emplace_back(Seat{&worker});
      const uint32_t slots = worker.beat.slots();
      if (worker.answer) seat.free = slots - std::min(slots, worker.BusySlots());
      slots_ += slots;
      for (auto& [id, attempt] : worker.attempts) {
        if (attempt.wanted()) ++running[attempt.task().job()];
        if (WaitsForMaps(attempt)) ++seat.waiting;
      }
      waiting_ += seat.waiting;
    }
    std::ranges::stable_sort(seats_, std::ranges::greater(), &Seat::free);
    for (auto& [id, job] : task_table_.live()) {
      if (!job.loaded || (job.inherited && worker_table_.counting())) continue;
      const bool waits = job.stage(false).has_waiting() || job.stage(true).has_waiting();
      if (waits) contenders_.push_back({&job, running[id]});
    }
  }

  // The job with the fewest attempts comes first, and then the oldest.
  bool Give(Seat& seat, bool far_too) {
    std::ranges::sort(contenders_, {}, [](const Contender& contender) {
      return std::pair(contender.running, contender.job->record.id());
    });
    for (Contender& contender : contenders_) {
      PlannedJob& job = *contender.job;
      if (GiveFrom(job, seat, far_too)) {
        ++contender.running;
        return true;
      }
      // Its turn does not pass to another job only because its input is far from here.
      if (!job.stage(false).fresh.empty()) return false;
    }
    return false;
  }

  bool GiveFrom(PlannedJob& job, Seat& seat, bool far_too) {
    PlannedStage& maps = job.stage(false);
    PlannedStage& reduces = job.stage(true);
    if (const auto map = Retry(maps, seat)) return Start(seat, job, false, *map);
    if (MayStartReduce(job)) {
      if (const auto reduce = Retry(reduces, seat)) return Start(seat, job, true, *reduce);
      if (!reduces.fresh.empty()) return Start(seat, job, true, *reduces.fresh.begin());
    }
    if (const auto near = job.near.find(seat.worker->beat.node()); near != job.near.end()) {
      std::deque<uint32_t>& queue = near->second;
      while (!queue.empty() && !maps.fresh.contains(queue.front())) queue.pop_front();
      if (!queue.empty()) {
        ++counts_.near_maps;
        return Start(seat, job, false, queue.front());
      }
    }
    return far_too && !maps.fresh.empty() && Start(seat, job, false, *maps.fresh.begin());
  }

  // A task shuns the workers on which it has failed, as long as another will have a slot for it.
  std::optional<uint32_t> Retry(const PlannedStage& stage, const Seat& seat) const {
    size_t considered = 0;
    for (const uint32_t index : stage.again) {
      const PlannedTask& task = stage.tasks[index];
      const auto is_better = [&](const Seat& other) {
        return other.worker->beat.slots() > other.waiting && !HasFailedOn(task, *other.worker);
      };
      if (!HasFailedOn(task, *seat.worker) || std::ranges::none_of(seats_, is_better)) return index;
      if (++considered == kRetriesConsidered) break;
    }
    return std::nullopt;
  }

  bool MayStartReduce(const PlannedJob& job) const {
    const PlannedStage& maps = job.stage(false);
    if (maps.open == 0) return true;
    const size_t done = maps.tasks.size() - maps.open;
    return done * kMapsBeforeShuffle >= maps.tasks.size() &&
           waiting_ < slots_ / (maps.has_waiting() ? 4 : 2);
  }

  bool Start(Seat& seat, PlannedJob& job, bool reduce, uint32_t index) {
    worker_table_.Assign(*seat.worker, job, reduce, index);
    --seat.free;
    ++counts_.attempts;
    if (reduce && job.stage(false).open > 0) {
      ++seat.waiting;
      ++waiting_;
    }
    return true;
  }

  // Workers or map files were lost, and waiting reduces now have over half of the slots. The youngest
  // have fetched the least.
  void MakeWayForMaps() {
    const auto has_waiting_maps = [](const Contender& contender) {
      return contender.job->stage(false).has_waiting();
    };
    if (waiting_ <= slots_ / 2 || std::ranges::none_of(contenders_, has_waiting_maps)) return;
    std::vector<LiveAttempt*> waiting;
    for (const Seat& seat : seats_) {
      for (auto& [id, attempt] : seat.worker->attempts) {
        if (WaitsForMaps(attempt)) waiting.push_back(&attempt);
      }
    }
    std::ranges::stable_sort(waiting, {},
                             [](const LiveAttempt* attempt) { return attempt->began; });
    for (size_t i = slots_ / 2; i < waiting.size(); ++i) worker_table_.Cancel(*waiting[i]);
  }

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
    if (std::ranges::all_of(seats_, [](const Seat& seat) { return seat.free == 0; })) return;
    uint32_t doubled = 0;
    std::vector<std::pair<const LiveWorker*, const LiveAttempt*>> slow;
    for (const Seat& seat : seats_) {
      for (const auto& [id, attempt] : seat.worker->attempts) {
        if (!attempt.wanted()) continue;
        PlannedJob& job = *task_table_.Find(attempt.task().job());
        const PlannedTask& task = job.task(attempt.task());
        if (task.running > 1) {
          ++doubled;
        } else if (!task.seconded && IsSlow(job, attempt)) {
          slow.emplace_back(seat.worker, &attempt);
        }
      }
    }
    uint32_t seconds = doubled / 2;
    for (const auto& [worker, attempt] : slow) {
      if (seconds >= std::max(slots_ / 10, 1U)) return;
      const jobspb::TaskId& id = attempt->task();
      PlannedJob& job = *task_table_.Find(id.job());
      for (Seat& seat : seats_) {
        if (seat.free == 0 || seat.worker == worker || HasFailedOn(job.task(id), *seat.worker)) {
          continue;
        }
        job.task(id).seconded = true;
        ++seconds;
        ++counts_.second_attempts;
        Start(seat, job, id.reduce(), id.index());
        break;
      }
    }
  }

  const env::Time now_;
  const PlannerOptions& options_;
  TaskTable& task_table_;
  WorkerTable& worker_table_;
  PlannerCounts& counts_;
  std::vector<Seat> seats_;  // one for each worker
  std::vector<Contender> contenders_;
  uint32_t slots_ = 0;
  uint32_t waiting_ = 0;
};

}  // namespace

void Dispatch(env::Time now, const PlannerOptions& options, TaskTable& task_table,
              WorkerTable& worker_table, PlannerCounts* counts) {
  Dispatcher(now, options, task_table, worker_table, counts).Run();
}

}  // namespace cairn::jobs
