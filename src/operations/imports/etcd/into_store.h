// Fills a named store of a running cluster from an etcd: `cairn migrate --store`. See
// docs/operating/kubernetes.md.
//
// 1. While etcd serves, a snapshot shows whether the store would take its data and users.
// 2. This command or the operator freezes etcd (freeze.h).
// 3. A snapshot that has the freeze goes to one member, and replaces the empty store in one step.
//
// So the store is empty or complete, whatever fails. Only the freeze stays, and a repetition needs it.
#pragma once

#include <functional>
#include <string>

#include "src/base/status.h"
#include "src/env/posix/loop.h"
#include "src/services/frontend/client/blocking_client.h"
#include "src/services/frontend/client/dialer.h"

namespace cairn::etcd::migration {

struct StoreOptions {
  std::string store;
  bool freezes = false;                              // otherwise it waits for the freeze
  std::string temporary_folder;                      // the value of TMPDIR
  env::Duration timeout;                             // how long etcd may be out of reach
  std::function<void(const std::string& line)> say;  // progress, for people
};

// `dialer` leads to etcd. Returns lines that say what the store has got. An error says what to do.
Result<std::string> MigrateIntoStore(env::posix::Loop& loop, client::Dialer& dialer,
                                     client::BlockingClient& cluster, const StoreOptions& options);

}  // namespace cairn::etcd::migration
