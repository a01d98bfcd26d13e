// One simulated run of any kind, and its result. simulation.h has its phases.
#pragma once

#include <array>
#include <cstdint>
#include <string>
#include <vector>

#include "sim/checkers/access.h"
#include "sim/checkers/violations.h"
#include "sim/counts.h"
#include "sim/leadership_trial.h"
#include "sim/options.h"
#include "src/env/sim/world.h"

namespace cairn::sim {

// What happened to the named stores of a run.
struct StoreCounts {
  size_t made = 0, moved = 0;
  size_t reopened = 0;  // groups, on purpose
  bool lost = false;    // a store lost its majority, so it did not have to work again
};

struct RunResult {
  std::vector<Violation> violations;
  uint64_t hash = 0;
  uint64_t events = 0;
  env::Duration virtual_time{0};
  size_t requests = 0, succeeded = 0, unknown = 0, faults = 0, entries = 0, terms = 0;
  size_t transactions = 0;          // of `succeeded`
  size_t succeeded_under_fire = 0;  // while faults were on
  std::array<size_t, kFaults> faults_by_kind{};
  std::array<size_t, kDamages> damages{};
  size_t member_changes = 0;  // successful ones
  size_t repairs = 0;         // repairs of damage that was noticed
  TrialOutcome trial;
  StoreCounts stores;
  bool with_users = false;
  AccessCounts access;  // in a run with users
  const Workload* workload = nullptr;
  Counts counts;            // in a run with a workload
  Counts skipped, excused;  // see Excuses
  std::string summary;      // one line about what happened
  std::string members;      // their final state, if something went wrong
};

// `log`: also prints the members' log lines to stderr, with the virtual time and the member.
RunResult Run(const RunOptions& options, bool log);

}  // namespace cairn::sim
