// Compares a cluster with a Declaration, and makes the changes.
//
// No lock is taken, so a process that dies blocks nobody. Instead each step may be repeated, and a
// process whose step fails compares again: another one may just have made the same change.
#pragma once

#include <functional>
#include <string>
#include <vector>

#include "src/base/invalid.h"
#include "src/program/declare/declaration.h"
#include "src/services/frontend/command.h"

namespace cairn::declare {

struct Step {
  std::string where;
  std::string text;  // such as "create the bucket a"; empty: nobody can tell if it changes anything
  std::function<Status()> run;
};
using Plan = std::vector<Step>;

struct ApplyOptions {
  bool dry_run = false;
  // Waits a moment while the cluster is not ready. False: the time is up.
  std::function<bool(const Status& why)> wait;
  std::string user, password;  // of the command's own login, if it has one
};

// Prints each change. The steps begin only when the whole declaration fits the cluster.
Status Apply(const Declaration& all, frontend::RootClient& cluster, const ApplyOptions& options);

// These only read. Their steps refer to their arguments.
Status PlanUsers(const Declaration& all, frontend::RootClient& cluster, const ApplyOptions& options,
                 Plan* plan);
Status PlanSettings(const Declaration& all, frontend::RootClient& cluster, Plan* plan);
Status PlanStores(const Declaration& all, frontend::RootClient& cluster,
                  const ApplyOptions& options, Plan* plan);
Status PlanObjects(const Declaration& all, frontend::RootClient& cluster, Plan* plan);

inline Status Conflict(const Named& thing, const std::string& why) {
  return Invalid(thing.where + ": " + why);
}
// `count` includes `thing`, and those that exist.
Status CheckLimit(const Named& thing, size_t count, size_t limit, const std::string& things);
std::string QuotaText(uint64_t bytes);

}  // namespace cairn::declare
