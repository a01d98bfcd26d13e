#include "src/services/jobs/planner/worker_table.h"

#include <algorithm>
#include <set>
#include <utility>

#include "src/services/jobs/records/limits.h"

namespace cairn::jobs {
namespace {

using Standing = LiveAttempt::Standing;

void Tidy(jobspb::Beat::Running* told) {
  if (told->status().size() > kMaxStatusBytes) told->mutable_status()->resize(kMaxStatusBytes);
  told->set_progress(told->progress() > 0 ? std::min(told->progress(), 1.0F) : 0);  // also NaN
}

}  // namespace

uint32_t LiveWorker::BusySlots() const {
  uint32_t busy = 0;
  for (const auto& [id, attempt] : attempts) busy += attempt.takes_slot() ? 1 : 0;
  return busy;
}

template <class Predicate>
void WorkerTable::DropWorkers(Predicate goes) {
  for (auto place = workers_.begin(); place != workers_.end();) {
    LiveWorker& worker = place->second;
    if (!goes(worker)) {
      ++place;
      continue;
    }
    for (auto& [id, attempt] : worker.attempts) Orphan(worker, attempt);
    if (worker.answer) worker.answer(std::string());
    place = workers_.erase(place);
  }
}

// A task that takes its worker down reports nothing, and would take down one after the other for ever.
void WorkerTable::Orphan(const LiveWorker& worker, LiveAttempt& attempt) {
  const jobspb::TaskId& id = attempt.task();
  PlannedJob* job = attempt.wanted() && attempt.seen ? task_table_.Find(id.job()) : nullptr;
  if (job != nullptr && ++job->task(id).orphans >= job->record.max_machine_failures()) {
    job->doom = std::to_string(job->task(id).orphans) + " workers have vanished while they ran " +
                (id.reduce() ? "reduce " : "map ") + std::to_string(id.index()) +
                ". The last was " + worker.beat.name().substr(0, kMaxLabelBytes) +
                "; see its log. If it ran out of memory, lower its --max-memory.";
  }
  Cancel(attempt);
}

void WorkerTable::OnBeat(jobspb::Beat beat, QueryAnswer answer) {
  if (!workers_.contains(beat.session())) {
    // It has started again, so nobody need wait for the silence of its old session.
    DropWorkers([&](const LiveWorker& old) {
      return old.beat.session() < beat.session() && old.beat.name() == beat.name() &&
             old.beat.address() == beat.address();
    });
  }
  LiveWorker& worker = workers_[beat.session()];
  if (beat.sequence() < worker.beat.sequence()) return answer(std::string());
  if (worker.answer) worker.answer(std::string());
  worker.answer = std::move(answer);
  worker.heard = executor_.Now();

  std::set<uint64_t> running;
  bool offers_stand = beat.slots() > 0;
  for (jobspb::Beat::Running& told : *beat.mutable_running()) {
    running.insert(told.attempt().id());
    const auto [place, added] = worker.attempts.try_emplace(told.attempt().id());
    LiveAttempt& attempt = place->second;
    if (added) {
      // The worker has obeyed another leader, or orders from before it was dropped as silent. The
      // offers since then were planned without this attempt, and might overbook its memory.
      offers_stand = false;
      attempt.began =
          worker.heard - env::milliseconds(std::min<uint64_t>(told.millis(), UINT32_MAX));
    } else {
      *told.mutable_attempt() = attempt.told.attempt();  // the task table has counted it so
    }
    Tidy(&told);
    attempt.told = std::move(told);
    attempt.seen = true;
    if (attempt.told.phase() == jobspb::Beat::Running::CANCELLED) Cancel(attempt);
  }
  // An attempt that no beat has shown yet is offered again, if the offers stand.
  for (auto place = worker.attempts.begin(); place != worker.attempts.end();) {
    LiveAttempt& attempt = place->second;
    if (running.contains(place->first) || (attempt.wanted() && !attempt.seen && offers_stand)) {
      ++place;
      continue;
    }
    Cancel(attempt);
    place = worker.attempts.erase(place);
  }
  beat.clear_running();
  beat.set_slots(std::min(beat.slots(), kMaxWorkerSlots));
  worker.beat = std::move(beat);
}

void WorkerTable::Review() {
  const env::Time now = executor_.Now();
  DropWorkers(
      [&](const LiveWorker& worker) { return now - worker.heard >= options_.silent_after; });
  const std::set<uint64_t> reported = task_table_.TakeReported();
  for (auto& [session, worker] : workers_) {
    for (const jobspb::Beat::Known& known : worker.beat.jobs()) {
      PlannedJob* job = task_table_.Find(known.job());
      if (job == nullptr) continue;
      auto& [maps, reduces] = job->stages;
      maps.disk_bytes = std::max(maps.disk_bytes, known.map_disk_bytes());
      reduces.disk_bytes = std::max(reduces.disk_bytes, known.reduce_disk_bytes());
    }
    for (auto& [id, attempt] : worker.attempts) {
      if (reported.contains(id)) Release(attempt, Standing::kReported);
      if (attempt.wanted() || attempt.standing == Standing::kUnjudged) Judge(attempt);
    }
  }
}

// The task table has perhaps met its report before this leader has met the attempt. Then a
// cancellation does no harm, because the worker ignores it. A failed one counts until the next beat
// lacks it.
void WorkerTable::Judge(LiveAttempt& attempt) {
  const jobspb::TaskId& id = attempt.task();
  PlannedJob* job = task_table_.Find(id.job());
  if (job == nullptr && task_table_.live().contains(id.job())) return;
  if (job == nullptr || id.index() >= job->stage(id.reduce()).tasks.size()) return Cancel(attempt);
  PlannedTask& task = job->task(id);
  if (!task.open() || task.round != attempt.told.attempt().round()) return Cancel(attempt);
  if (attempt.wanted()) return;
  attempt.standing = Standing::kWanted;
  task.attempts = std::max(task.attempts, attempt.told.attempt().number() % kAttemptsOfTerm + 1);
  job->AddRunning(id, 1);
}

void WorkerTable::Release(LiveAttempt& attempt, Standing standing) {
  if (attempt.standing == Standing::kReported) return;
  PlannedJob* job = attempt.wanted() ? task_table_.Find(attempt.task().job()) : nullptr;
  if (job != nullptr) job->AddRunning(attempt.task(), -1);
  attempt.standing = standing;
}

LiveAttempt& WorkerTable::Assign(LiveWorker& worker, PlannedJob& job, bool reduce, uint32_t index) {
  PlannedTask& task = job.stage(reduce).tasks[index];
  const uint64_t id = executor_.random().Next() | uint64_t{1} << 63;
  LiveAttempt& attempt = worker.attempts[id];
  attempt.standing = Standing::kWanted;
  attempt.began = executor_.Now();
  if (reduce) attempt.told.set_phase(jobspb::Beat::Running::FETCHING);
  jobspb::Attempt& made = *attempt.told.mutable_attempt();
  made.set_id(id);
  made.set_round(task.round);
  const uint64_t first = task_table_.IsOlder(job) ? term_ * kAttemptsOfTerm : 0;
  made.set_number(static_cast<uint32_t>(first + task.attempts++));
  made.mutable_task()->set_job(job.record.id());
  made.mutable_task()->set_reduce(reduce);
  made.mutable_task()->set_index(index);
  job.AddRunning(made.task(), 1);
  attempt.told.set_memory_bytes(job.stage(reduce).memory_bytes);
  return attempt;
}

bool WorkerTable::IsGone(uint64_t session) const {
  const auto worker = workers_.find(session);
  if (worker != workers_.end()) return worker->second.beat.slots() == 0;
  return executor_.Now() - began_ >= options_.silent_after;
}

uint32_t WorkerTable::Slots() const {
  uint32_t slots = 0;
  for (const auto& [session, worker] : workers_) slots += worker.beat.slots();
  return slots;
}

}  // namespace cairn::jobs
