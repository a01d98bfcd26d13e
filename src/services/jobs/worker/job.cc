#include "src/services/jobs/worker/job.h"

#include <utility>

#include "src/base/log.h"
#include "src/services/jobs/records/calls.h"

namespace cairn::jobs {
namespace {

// Shrinks the window, the sort buffer, and then the programs' limit, until each task fits. The
// warnings of the result tell only of that.
Result<Spec> FittedInto(uint64_t budget, Result<Spec> spec) {
  if (!spec.ok()) return spec;
  const auto excess = [&](bool reduce) {
    return std::max(TaskMemory(*spec, reduce), budget) - budget;
  };
  spec->warnings.clear();
  const auto warn = [&](std::string_view name, uint64_t bytes) {
    spec->warnings.push_back("a worker's --max-memory has lowered " + std::string(name) + " to " +
                             std::to_string(bytes >> 20));
  };
  if (const uint64_t most = std::max(budget / 4 * 3, kUsualWindowBytes);
      spec->window_bytes > most) {
    spec->window_bytes = most;
    warn(property::kWindow, most);
  }
  const uint64_t sort = WorkerSortBytes(*spec);
  spec->sort_bytes = sort - std::min(excess(false), sort - std::min(sort, budget / 16));
  for (const bool reduce : {false, true}) {
    if (excess(reduce) == 0) continue;
    uint64_t& limit = (reduce ? spec->reduce : spec->map).memory_bytes;
    limit -= excess(reduce);
    warn(reduce ? "mapreduce.reduce.memory.mb" : "mapreduce.map.memory.mb", limit);
  }
  return spec;
}

}  // namespace

void MapPlaces::Update(const jobspb::Places& news, uint32_t maps) {
  if (news.epoch() != epoch) *this = {};
  epoch = news.epoch();
  round = news.round();
  next = news.next();
  for (const Place& place : news.places()) {
    if (place.map() >= maps) continue;
    of_map[place.map()] = place;
    changes.push_back(place.map());
  }
}

WorkerJob::WorkerJob(WorkerContext& context, jobspb::Briefing briefing)
    : context_(context),
      briefing_(std::move(briefing)),
      spec_(FittedInto(context.options.memory_bytes,
                       MakeSpec(PropertiesOf(briefing_.description().properties())))),
      folder_(context.NewFolder("job")) {}

WorkerJob::~WorkerJob() { Remove(folder_, held()); }

void WorkerJob::NoteNeed(bool reduce, uint64_t bytes) {
  uint64_t& need = reduce ? reduce_need_ : map_need_;
  need = std::max(need, bytes);
}

void WorkerJob::Describe(jobspb::Beat::Known* to) const {
  to->set_job(briefing_.job());
  to->set_epoch(places_.epoch);
  to->set_next(places_.next);
  to->set_disk_bytes(held());
  to->set_map_disk_bytes(map_need_);
  to->set_reduce_disk_bytes(reduce_need_);
}

void WorkerJob::AddMapFile(uint64_t attempt, KeptMapFile file) {
  map_files_[attempt] = std::move(file);
}

const KeptMapFile* WorkerJob::FindMapFile(uint64_t attempt) const {
  const auto found = map_files_.find(attempt);
  return found == map_files_.end() ? nullptr : &found->second;
}

void WorkerJob::RemoveMapFile(uint64_t attempt) {
  const auto gone = map_files_.extract(attempt);
  if (!gone) return;
  held_bytes_ -= static_cast<int64_t>(gone.mapped().bytes());
  Remove(gone.mapped().path, gone.mapped().bytes());
}

// A worker that ends has no keeper, and removes everything itself.
void WorkerJob::Remove(std::string path, uint64_t bytes) {
  if (context_.keeper == nullptr) return;
  context_.keeper->Run(
      [&context = context_, path = std::move(path), bytes] {
        RemoveWorkerFolder(context.options, path);
        context.disk.Return(bytes);
      },
      [] {});
}

void RemoveWorkerFolder(const WorkerOptions& options, const std::string& path) {
  const Status removed = options.remove_tree(path);
  if (!removed.ok()) log::Warn("cannot remove files of a job", {{"error", removed}});
}

}  // namespace cairn::jobs
