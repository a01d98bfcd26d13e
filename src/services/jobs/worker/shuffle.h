// Shuffle: gets one reducer's range of each map file, as soon as the planner says where that is. The
// ranges of other workers go into one local file. Those of this worker are used where they are.
#pragma once

#include <absl/functional/any_invocable.h>

#include <cstdint>
#include <map>
#include <set>
#include <string>
#include <vector>

#include "src/base/lifetime.h"
#include "src/library/node/timer.h"
#include "src/services/jobs/worker/job.h"

namespace cairn::jobs {

class Shuffle {
 public:
  struct Hooks {
    // It has all ranges, or this machine has failed. It may destroy the shuffle.
    absl::AnyInvocable<void(Status)> done;
    env::Task complained;
  };

  // It does nothing before Look.
  Shuffle(const AttemptTools& tools, WorkerJob& job, const jobspb::Attempt& attempt,
          std::string path, Hooks hooks);

  // Call it whenever the job's places have changed.
  void Look();
  // After `done`: that range is damaged. `done` runs again when it has been replaced.
  void Replace(uint32_t map, const Status& why);

  double fraction() const;
  std::vector<ReduceInput> inputs() const;
  void AddComplaints(jobspb::Beat::Running* to) const;

 private:
  struct Input {
    bool complete = false;
    uint64_t attempt = 0;  // whose file it comes from
    uint64_t damaged = 0;  // an attempt whose range has arrived damaged
    std::string own_path;  // not empty: the range is in this map file, and not in the copy
    MapRange range;
    uint64_t copied = 0;
  };
  struct Complaint {
    uint64_t attempt = 0;
    std::string message;
    bool final = false;  // that file is not tried again
  };
  // A worker whose last fetch has failed.
  struct Unreachable {
    env::Time since;
    std::string message;
    bool resting = false;
  };

  const MapPlaces::Place* PlaceOf(uint32_t map) const;
  void Consider(uint32_t map);
  void Proceed();
  void Begin(const MapPlaces::Place& place);
  void UseOwn(uint32_t map, const KeptMapFile& kept);
  void Fetch(const MapPlaces::Place& place);
  void OnPiece(const MapPlaces::Place& place, const objects::Caller::Reply& reply);
  void OnFailure(const MapPlaces::Place& place, env::Time began, const Status& why);
  void Postpone(const MapPlaces::Place& place, const Unreachable& source);
  void Complain(uint32_t map, Complaint complaint);
  void Complete(uint32_t map);

  const AttemptTools tools_;
  WorkerJob& job_;
  const uint32_t reducer_;
  const uint32_t round_;
  const std::string path_;
  Hooks hooks_;

  uint64_t epoch_ = 0;
  size_t seen_changes_ = 0;
  std::vector<Input> inputs_;
  size_t missing_;
  bool done_ = false;
  uint64_t copy_bytes_ = 0;
  std::set<uint32_t> wanted_;
  std::set<uint32_t> postponed_;
  std::map<uint32_t, Lifetime> fetching_;  // erasing one drops its answers
  std::map<uint32_t, Complaint> complaints_;
  std::map<std::string, Unreachable> unreachable_;  // by address
  node::Timer rest_;
};

}  // namespace cairn::jobs
