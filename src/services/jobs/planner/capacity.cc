#include "src/services/jobs/planner/capacity.h"

#include <algorithm>

#include "src/base/mutation.h"

namespace cairn::jobs {
namespace {

uint64_t BudgetOf(uint64_t told) {
  constexpr uint64_t kEndless = uint64_t{1} << 60;  // sums of a few do not overflow
  return told == 0 ? kEndless : std::min(told, kEndless);
}

}  // namespace

bool WaitsForMaps(const LiveAttempt& attempt, TaskTable& task_table) {
  return attempt.wanted() && attempt.task().reduce() &&
         attempt.told.phase() == jobspb::Beat::Running::FETCHING &&
         task_table.Find(attempt.task().job())->stage(false).open > 0;
}

WorkerCapacity::WorkerCapacity(LiveWorker& its_worker, TaskTable& task_table)
    : worker(&its_worker),
      free(worker->answer ? worker->beat.slots() : 0),
      memory(BudgetOf(worker->beat.memory_bytes())),
      disk(BudgetOf(worker->beat.disk_bytes())) {
  for (const jobspb::Beat::Known& known : worker->beat.jobs()) {
    if (known.disk_bytes() > 0) kept[known.job()] = known.disk_bytes();
    used_disk += known.disk_bytes();
  }
  for (const auto& [id, attempt] : worker->attempts) Add(attempt, task_table);
}

void WorkerCapacity::Add(const LiveAttempt& attempt, TaskTable& task_table) {
  const jobspb::TaskId& task = attempt.task();
  running.insert(task.job());
  const bool grows = attempt.wanted() && attempt.takes_slot();
  used_disk += std::max(attempt.told.disk_bytes(),
                        grows ? task_table.Find(task.job())->stage(task.reduce()).disk_bytes : 0);
  if (!attempt.takes_slot()) return;
  if (free > 0) --free;
  used_memory += attempt.told.memory_bytes();
  if (!WaitsForMaps(attempt, task_table)) return;
  ++waiting;
  waiting_memory += attempt.told.memory_bytes();
}

bool WorkerCapacity::CanRun(const PlannedJob& job, bool reduce) const {
  return worker->beat.slots() > 0 && job.stage(reduce).memory_bytes <= memory;
}

uint64_t WorkerCapacity::DiskFor(const PlannedJob& job) const {
  const auto own = kept.find(job.record.id());
  return own == kept.end() ? disk : disk - std::min(disk, own->second);
}

bool WorkerCapacity::HasMemory(const PlannedStage& stage) const {
  return used_memory + stage.memory_bytes <= memory || MUTATION("jobs-memory-overbooked");
}

void Shares::AddWorker(const WorkerCapacity& capacity) {
  all_.slots += capacity.worker->beat.slots();
  if (capacity.worker->beat.slots() > 0) all_.memory += static_cast<double>(capacity.memory);
}

void Shares::Add(const PlannedJob& job, uint64_t memory_bytes, int attempts) {
  Use& use = used_[OwnerOf(job)];
  use.slots += attempts;
  use.memory += attempts * static_cast<double>(memory_bytes);
}

double Shares::ShareOf(const Use& use) const {
  return all_.slots == 0 ? 0 : std::max(use.slots / all_.slots, use.memory / all_.memory);
}

double Shares::With(const PlannedJob& job, Use more) const {
  const auto found = used_.find(OwnerOf(job));
  const Use use = found == used_.end() ? Use() : found->second;
  return ShareOf({use.slots + more.slots, use.memory + more.memory});
}

double Shares::Of(const PlannedJob& job) const { return With(job, {}); }

bool Shares::AnyExceeds(const PlannedJob& job, uint64_t memory_bytes) const {
  const double after = With(job, {1, static_cast<double>(memory_bytes)});
  return std::ranges::any_of(used_,
                             [&](const auto& other) { return ShareOf(other.second) > after; });
}

std::optional<std::vector<LiveAttempt*>> Shares::Victims(const PlannedJob& job,
                                                         uint64_t memory_bytes,
                                                         const WorkerCapacity& capacity,
                                                         TaskTable& task_table) const {
  std::vector<LiveAttempt*> staying, victims;
  uint64_t needed = memory_bytes;
  for (auto& [id, attempt] : capacity.worker->attempts) {
    if (!attempt.wanted() || !attempt.takes_slot()) continue;
    staying.push_back(&attempt);
    needed += attempt.told.memory_bytes();
  }
  const auto fits = [&] {
    return staying.size() - victims.size() < capacity.worker->beat.slots() &&
           needed <= capacity.memory;
  };
  // Those that lose the least work come first.
  std::ranges::stable_sort(staying, std::ranges::greater(), [&](const LiveAttempt* attempt) {
    return std::pair(WaitsForMaps(*attempt, task_table), attempt->began);
  });
  const double after = With(job, {1, static_cast<double>(memory_bytes)});
  Shares left = *this;
  for (LiveAttempt* attempt : staying) {
    const PlannedJob& other = *task_table.Find(attempt->task().job());
    const uint64_t freed = attempt->told.memory_bytes();
    if (fits() || left.Of(other) <= after ||
        left.With(other, {-1, -static_cast<double>(freed)}) <= Of(job))
      continue;
    left.Add(other, freed, -1);
    needed -= freed;
    victims.push_back(attempt);
  }
  return fits() ? std::optional(victims) : std::nullopt;
}

}  // namespace cairn::jobs
