// History: the samples of the last hour, for the charts.
#pragma once

#include <cstddef>
#include <cstdint>
#include <deque>
#include <map>
#include <string>
#include <utility>

#include "proto/cairn/monitor.pb.h"
#include "src/base/types.h"
#include "src/cluster/monitor/risks.h"

namespace cairn::monitor {

class History {
 public:
  static constexpr int kTicksPerSample = 5;
  static constexpr size_t kMostSamples = 720;

  // Counts a member's work for the next sample.
  void AddWork(NodeId member, const cairnpb::Work& work);
  // Takes the report of each tick.
  void Tick(const cairnpb::Report& report);

  // Gives the report the loads and the times of syncs, from the latest sample.
  void Describe(cairnpb::Report* report) const;
  // Adds a warning for each service whose requests keep failing on a member.
  void AddFailures(const cairnpb::Report& report, Risks* risks) const;
  // A JSON array of the samples that are later than `after_ms`, the oldest first.
  std::string Json(int64_t after_ms) const;

 private:
  // Kept as text, so that a request for the whole hour costs the loop only a copy.
  struct Kept {
    int64_t time_ms;
    std::string json;
  };
  struct Gathered {
    cairnpb::Work work;
    uint64_t highest_lag = 0;
  };

  // Requests of one service that have failed on one member, with short gaps between them.
  struct Failures {
    uint64_t count = 0;
    int quiet_ticks = 0;        // since the last
    bool served_since = false;  // another request has not failed
    bool explained = false;     // the last came near another problem or an election
  };

  void AgeFailures(const cairnpb::Report& report);
  cairnpb::Load SumLoad() const;
  void SampleServices();
  void TakeSample(const cairnpb::Report& report);

  std::deque<Kept> samples_;
  cairnpb::Sample latest_;
  std::map<std::pair<std::string, std::string>, Failures> failures_;  // by id and service
  std::map<uint64_t, std::string> leaders_;  // of the named stores at the last tick, by group
  uint64_t term_ = 0;                        // of the default store, likewise
  int aftermath_ticks_ = 0;                  // for which failures still count as explained
  std::map<std::string, int> learners_;      // by id: for how many ticks more it counts as one
  // Since the latest sample.
  int ticks_ = 0;
  cairnpb::Report::Health worst_ = cairnpb::Report::UNKNOWN;
  std::map<std::string, Gathered> gathered_;  // by id
};

// What was done between two readings of the same counters.
cairnpb::Work WorkBetween(const cairnpb::Work& earlier, const cairnpb::Work& later);

}  // namespace cairn::monitor
