#include "src/services/jobs/planner/orders.h"

#include <algorithm>
#include <map>
#include <optional>
#include <set>

#include "src/base/mutation.h"
#include "src/services/jobs/records/records.h"

namespace cairn::jobs {
namespace {

constexpr size_t kPlacesAtOnce = 4096;
constexpr size_t kAssignedBytesAtOnce = 256 << 10;

void Brief(objects::CatalogRecords& records, const jobspb::Job& job, jobspb::Briefing* briefing) {
  briefing->set_job(job.id());
  briefing->set_id(JobIdText(job.id(), job.submitted()));
  briefing->set_maps(job.maps().tasks());
  records.Find(keys::Description(job.id()), briefing->mutable_description());
  jobspb::File file;
  std::optional<uint32_t> number;  // of `file`
  for (jobspb::ShippedFile& shipped : *briefing->mutable_description()->mutable_shipped()) {
    if (shipped.length() == 0) continue;
    if (number != shipped.file()) records.Find(keys::File(job.id(), shipped.file()), &file);
    number = shipped.file();
    *shipped.mutable_content() =
        ContentOf(file.data(), file.list(), shipped.offset(), shipped.length());
  }
}

void DescribeAttempt(objects::CatalogRecords& records, const LiveAttempt& attempt,
                     jobspb::Assignment* assignment) {
  const jobspb::TaskId& id = attempt.task();
  *assignment->mutable_attempt() = attempt.told.attempt();
  assignment->set_without_room(attempt.last_resort ? jobspb::Assignment::FAIL
                                                   : jobspb::Assignment::WAIT);
  jobspb::Task task;
  records.Find(keys::Task(id.job(), id.reduce(), id.index()), &task);
  assignment->set_failures(task.failures());
  if (id.reduce()) return;
  jobspb::File file;
  records.Find(keys::File(id.job(), task.split().file()), &file);
  assignment->set_path(file.path());
  *assignment->mutable_content() = ContentOf(file.data(), file.list());
  assignment->set_offset(task.split().offset());
  assignment->set_length(task.split().length());
  if (MUTATION("jobs-combined-files-lost")) return;
  for (uint32_t i = 1; i <= task.split().more_files(); ++i) {
    records.Find(keys::File(id.job(), task.split().file() + i), &file);
    jobspb::Assignment::Input& more = *assignment->add_more_files();
    more.set_path(file.path());
    *more.mutable_content() = ContentOf(file.data(), file.list());
  }
}

// Each place is the map's present one. So it belongs to the present round, however old the news is.
void AddPlaces(const PlannedJob& job, const jobspb::Beat::Known& known, jobspb::Orders* orders) {
  using Place = jobspb::Places::Place;
  const bool same_epoch = known.epoch() == job.epoch;
  if (same_epoch && known.next() >= job.news.size()) return;
  const size_t first = same_epoch ? known.next() : 0;
  const size_t end = std::min(first + kPlacesAtOnce, job.news.size());
  jobspb::Places& places = *orders->add_places();
  places.set_job(job.record.id());
  places.set_epoch(job.epoch);
  places.set_round(job.record.reduce_round());
  places.set_next(static_cast<uint32_t>(end));
  for (size_t i = first; i < end; ++i) {
    const PlannedTask& map = job.stage(false).tasks[job.news[i]];
    Place& place = *places.add_places();
    place.set_map(job.news[i]);
    if (map.state != jobspb::Task::DONE) {
      place.set_state(map.open() ? Place::LOST : Place::GIVEN_UP);
      continue;
    }
    place.set_attempt(map.attempt);
    place.set_checksum(map.checksum);
    place.set_address(*map.address);
  }
}

}  // namespace

Result<jobspb::Orders> OrdersFor(const LiveWorker& worker, TaskTable& task_table,
                                 mvcc::Store& store) {
  using Running = jobspb::Beat::Running;
  objects::CatalogRecords records(store, /*waits=*/true);
  jobspb::Orders orders;
  std::map<uint64_t, jobspb::Beat::Known> known;
  for (const jobspb::Beat::Known& job : worker.beat.jobs()) {
    known[job.job()] = job;
    const auto live = task_table.live().find(job.job());
    if (live == task_table.live().end() || live->second.evicted_from == worker.beat.session())
      orders.add_ended_jobs(job.job());
  }
  std::set<uint64_t> reducing;
  size_t assigned_bytes = 0;
  for (const auto& [id, attempt] : worker.attempts) {
    const uint64_t job = attempt.task().job();
    const bool works =
        attempt.told.phase() == Running::WORKING || attempt.told.phase() == Running::FETCHING;
    if (attempt.standing == LiveAttempt::Standing::kUnwanted && works) orders.add_cancel(id);
    if (!attempt.wanted()) continue;
    if (!known.contains(job)) {
      // A briefing may be large, so the next job waits for the next beat.
      if (attempt.seen || !orders.briefings().empty()) continue;
      Brief(records, task_table.Find(job)->record, orders.add_briefings());
      known.try_emplace(job);
    }
    if (!attempt.seen && assigned_bytes < kAssignedBytesAtOnce) {
      DescribeAttempt(records, attempt, orders.add_start());
      assigned_bytes += orders.start().rbegin()->ByteSizeLong();
    }
    if (attempt.task().reduce() && works) reducing.insert(job);
  }
  for (const uint64_t job : reducing) AddPlaces(*task_table.Find(job), known[job], &orders);
  if (!records.failure().ok()) return records.failure();
  return orders;
}

}  // namespace cairn::jobs
