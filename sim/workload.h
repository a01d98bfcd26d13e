// Workload: what a service brings to the simulator. It lives in sim/NAME, which the build finds by
// itself. sim/zookeeper/workload.cc is the example.
#pragma once

#include <map>
#include <span>
#include <string>
#include <string_view>

#include "src/base/mutation_list.h"
#include "src/base/random.h"

namespace cairn::sim {

struct RunOptions;
struct RunResult;

struct Workload {
  std::string_view name;  // of its option, without the dashes
  std::string_view help;
  // Adapts the options that the seed has drawn. The command line overrides them afterwards.
  void (*adapt)(RunOptions* options);
  // The other choices of the seed, for the first line of a run.
  std::string (*describe)(const RunOptions& options);
  // Like Run. It also fills RunResult::counts.
  RunResult (*run)(const RunOptions& options, bool log);
  // A range of this many seeds fails if one of the counts stays 0.
  size_t runs_for_coverage;
  // The service's planted bugs. Each of them selects this workload.
  std::span<const base::MutationInfo> mutations;
};

// For Workload::adapt, if clients have sessions. The members then stay the same, and links are good
// enough for a session to begin and to last.
void AdaptToSessions(RunOptions* options, Random& random);
// Switches each fault off with a chance of one half.
void HalveFaults(RunOptions* options, Random& random);

// By name.
inline std::map<std::string_view, const Workload*>& Workloads() {
  static std::map<std::string_view, const Workload*> workloads;
  return workloads;
}

// Call this once, before main. `workload` must stay.
inline bool AddWorkload(const Workload& workload) {
  return Workloads().emplace(workload.name, &workload).second;
}

}  // namespace cairn::sim
