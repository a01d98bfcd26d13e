// Leadership trial: after the faults are over and the cluster works, the current leader gets into
// trouble. One of these happens to it:
//
// - its disk hangs, or it hears nobody;
// - it must transfer leadership to a member that cannot take it;
// - it sleeps until it no longer leads, and does not know that;
// - it is cut off, with a clock that says that its lease still holds;
// - it must remove a voter when too few are left to agree.
//
// So the outcome does not depend on luck. The checkers of the client history verify what a
// deposed leader tells its clients.
#pragma once

#include <absl/functional/function_ref.h>

#include <cstdint>
#include <string>

#include "sim/cluster.h"
#include "sim/options.h"

namespace cairn::sim {

enum class Trial : uint8_t {
  kNone,
  kDiskHangs,          // another member must soon lead
  kHearsNobody,        // another member must soon lead
  kSuccessorIsCutOff,  // proposals must soon be accepted again
  // Another member must soon lead, and for a while. Then the old leader wakes up.
  kSleeps,
  kClocksApart,     // cut off, with the slowest clock; another member must soon lead
  kRemovalIsStuck,  // the removal is undone; proposals must soon be accepted again
};
inline constexpr int kTrials = 7;
const char* TrialName(Trial trial);

struct TrialOutcome {
  Trial trial = Trial::kNone;  // the chosen one
  // False if the cluster was not ready for it or the leader refused. The trial then shows nothing.
  bool held = false;
  std::string failure;  // what did not happen as required; empty on success
};

// Runs one trial, chosen by `random`, and undoes its effects. `until` runs the world until a
// condition holds (true) or the time is over (false).
TrialOutcome TryLeadership(env::sim::World& world, Cluster& cluster, const RunOptions& options,
                           Random random,
                           absl::FunctionRef<bool(env::Duration, absl::FunctionRef<bool()>)> until);

}  // namespace cairn::sim
