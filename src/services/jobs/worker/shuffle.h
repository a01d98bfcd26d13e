// Shuffle: gets one reducer's range of each map file, as soon as the planner says where that is. The
// ranges of other workers go into one local file. Those of this worker are used where they are.
#pragma once

#include <absl/functional/any_invocable.h>

#include <cstdint>
#include <map>
#include <set>
#include <string>
#include <vector>

#include "src/env/timer.h"
#include "src/services/jobs/worker/job.h"

namespace cairn::jobs {

class Shuffle {
 public:
  Shuffle(const AttemptTools& tools, WorkerJob& job, const jobspb::Attempt& attempt,
          std::string path, env::Task on_complaint);

  // It ends when all ranges are here, or this machine has failed. The waiter may destroy the shuffle.
  env::Future<Status> Gather();
  // Call it whenever the job's places have changed.
  void Poll();
  // That range is damaged, so the next Gather gets it again.
  void Discard(uint32_t map, const Status& why);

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
  // An error of these two is one of this machine.
  env::Routine<Status> UseOwn(uint32_t map, const KeptMapFile& kept);
  env::Routine<Status> Fetch(MapPlaces::Place place);
  void OnFailure(const MapPlaces::Place& place, env::Time began, const Status& why);
  void Postpone(const MapPlaces::Place& place, const Unreachable& source);
  void Complain(uint32_t map, Complaint complaint);
  void Complete(uint32_t map);

  const AttemptTools tools_;
  WorkerJob& job_;
  const uint32_t reducer_;
  const uint32_t round_;
  const std::string path_;
  env::Task on_complaint_;
  absl::AnyInvocable<void(Status)> gathered_;  // set while somebody waits

  uint64_t epoch_ = 0;
  size_t seen_changes_ = 0;
  std::vector<Input> inputs_;
  size_t missing_;
  uint64_t copy_bytes_ = 0;
  std::set<uint32_t> wanted_;
  std::set<uint32_t> postponed_;
  std::map<uint32_t, env::Routine<Status>> fetching_;
  std::map<uint32_t, Complaint> complaints_;
  std::map<std::string, Unreachable> unreachable_;  // by address
  env::Timer rest_;
};

}  // namespace cairn::jobs
