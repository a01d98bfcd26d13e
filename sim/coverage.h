// Coverage: what many runs together have exercised. A single run need not include everything; that
// is the idea of swarm testing. But if a fault or trial never occurred in a whole range of seeds,
// the range shows nothing about it. The simulator must then say so instead of passing.
#pragma once

#include <array>
#include <string>
#include <vector>

#include "sim/run.h"
#include "src/base/probe.h"

namespace cairn::sim {

class Coverage {
 public:
  // A run with fewer successful requests during the faults shows little. One in this many runs may
  // be like that.
  static constexpr size_t kFewRequests = 5;
  static constexpr size_t kRunsForOneIdle = 100;
  // One in this many runs may lose a store.
  static constexpr size_t kRunsForOneLoss = 5;
  // Ranges with fewer runs need not cover everything.
  static constexpr size_t kRunsForTrials = 100;
  static constexpr size_t kRunsForFaults = 200;
  static constexpr size_t kRunsForUsers = 50;
  static constexpr size_t kRunsForProbes = 200;

  // `probes`: the first of a list. Only those count that name the simulator of the runs.
  explicit Coverage(const base::Probe* probes = nullptr) : probes_(probes) {}

  void Add(const RunResult& result);
  // One line for everything that should have occurred in this many runs and did not.
  std::vector<std::string> Missing() const;
  // The same for everything that did not occur, however few the runs were.
  std::vector<std::string> NotReached() const { return Absent(/*all=*/true); }
  const Counts& skipped() const { return skipped_; }
  const Counts& excused() const { return excused_; }

 private:
  std::vector<std::string> Absent(bool all) const;

  const base::Probe* probes_;
  Counts skipped_, excused_;
  size_t runs_ = 0;
  size_t idle_ = 0;                       // runs with few requests
  std::array<size_t, kTrials> trials_{};  // runs that held each trial
  std::array<size_t, kFaults> faults_{};
  std::array<size_t, kDamages> damages_{};
  size_t member_changes_ = 0;
  size_t repairs_ = 0;
  size_t reopened_ = 0;
  size_t lost_stores_ = 0;
  size_t members_and_damage_ = 0;  // runs that had both
  size_t runs_with_users_ = 0;     // which count for nothing else
  AccessCounts access_;
  const Workload* workload_ = nullptr;  // a range has at most one
  size_t runs_with_workload_ = 0;       // these count for nothing else either
  Counts counts_;
};

}  // namespace cairn::sim
