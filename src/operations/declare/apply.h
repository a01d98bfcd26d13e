// Brings a cluster to a Declaration: it reads the facts, makes a plan, and carries that out.
//
// No lock is taken, so a process that dies blocks nobody. Instead each step may be repeated, and a
// process whose step fails compares again: another one may just have made the same change.
#pragma once

#include <functional>

#include "src/operations/declare/plan.h"
#include "src/services/frontend/client/blocking_client.h"

namespace cairn::declare {

struct ApplyOptions {
  bool dry_run = false;
  // Waits a moment while the cluster is not ready. False: the time is up.
  std::function<bool(const Status& why)> wait;
  Login login;
};

// Whether it is a site that takes no writes, such as a standby.
Result<bool> IsFenced(frontend::RootClient& cluster);

// Prints each change. The steps begin only when the whole declaration fits the cluster. False: the
// cluster takes no writes, so the rest is put off.
Result<bool> Apply(const Declaration& all, client::BlockingClient& cluster,
                   const ApplyOptions& options);

}  // namespace cairn::declare
