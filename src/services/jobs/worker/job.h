// WorkerJob: what a worker knows and keeps of one job. The worker shares it with the job's attempts.
// Its folder is removed when the last of them lets go.
#pragma once

#include <algorithm>
#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "proto/cairn/jobs.pb.h"
#include "src/services/jobs/worker/context.h"
#include "src/services/jobs/worker/map_file.h"

namespace cairn::jobs {

// Where the job's map files are, as far as the planner has said.
struct MapPlaces {
  using Place = jobspb::Places::Place;

  void Update(const jobspb::Places& news, uint32_t maps);

  uint64_t epoch = 0;
  uint32_t round = 0;
  uint32_t next = 0;
  std::map<uint32_t, Place> of_map;
  std::vector<uint32_t> changes;  // the maps in this epoch's news, in order
};

// One attempt downloads the shipped files. If it ends too early, a waiting one takes over.
struct ShippedCopies {
  bool downloading = false;
  std::vector<env::Task> waiting;
  std::optional<std::vector<Shipped>> items;  // with local paths
};

class WorkerJob {
 public:
  WorkerJob(WorkerContext& context, jobspb::Briefing briefing);
  WorkerJob(const WorkerJob&) = delete;
  WorkerJob& operator=(const WorkerJob&) = delete;
  ~WorkerJob();

  // Any thread may use these three. The folder is made by the first attempt.
  const jobspb::Briefing& briefing() const { return briefing_; }
  const Result<Spec>& spec() const { return spec_; }
  const std::string& folder() const { return folder_; }

  MapPlaces& places() { return places_; }
  ShippedCopies& shipped() { return shipped_; }

  // An attempt has left files in the folder, which take this much of the disk's budget.
  void Inherit(uint64_t bytes) { held_bytes_ += static_cast<int64_t>(bytes); }
  uint64_t held() const { return std::max<int64_t>(held_bytes_, 0); }
  // An attempt has needed so much of that budget.
  void NoteNeed(bool reduce, uint64_t bytes);
  void Describe(jobspb::Beat::Known* to) const;
  void AddMapFile(uint64_t attempt, KeptMapFile file);
  // Null if there is none.
  const KeptMapFile* FindMapFile(uint64_t attempt) const;
  // Nothing happens if there is none.
  void RemoveMapFile(uint64_t attempt);

 private:
  void Remove(std::string path, uint64_t bytes);

  WorkerContext& context_;
  const jobspb::Briefing briefing_;
  const Result<Spec> spec_;
  const std::string folder_;
  MapPlaces places_;
  ShippedCopies shipped_;
  std::map<uint64_t, KeptMapFile> map_files_;
  int64_t held_bytes_ = 0;  // a refused map file may be removed before it is inherited
  uint64_t map_need_ = 0, reduce_need_ = 0;
};

// On any thread. It logs a failure, since nobody could do more about it.
void RemoveWorkerFolder(const WorkerOptions& options, const std::string& path);

}  // namespace cairn::jobs
