// Makes a member of a new cluster from a running etcd: `cairn migrate`. See
// docs/operating/migration.md.
//
// 1. It loads a snapshot of etcd (source.h).
// 2. It follows the changes with a watch (follower.h). That only keeps the last step short.
// 3. The operator freezes etcd (freeze.h).
// 4. It takes the rest from a database that has the freeze (final_state.h).
//
// Nothing else ends a migration: an etcd that is silent may come back and take more writes. Each
// new member does all this by itself, and the freeze makes them end with the same state.
#pragma once

#include <functional>
#include <string>

#include "src/base/status.h"
#include "src/cluster/datadir/identity.h"
#include "src/env/posix/loop.h"
#include "src/services/etcd/restore/filled_member.h"
#include "src/services/frontend/client/dialer.h"

namespace cairn::etcd::migration {

struct Options {
  datadir::Identity identity;  // as for restore::FilledMember
  datadir::OfflineFolder folder;
  // The data directory of any member of etcd. Empty: the last step needs a second snapshot.
  std::string etcd_data_dir;
  env::Duration timeout;                             // how long etcd may be out of reach
  std::function<void(const std::string& line)> say;  // progress, for people
};

// Runs the loop until the member is complete. Once it has reached etcd, it outlasts etcd's
// failures that are shorter than the timeout. An error has one line that says what to do, and leaves no member.
Result<restore::MemberSummary> Migrate(env::posix::Loop& loop, client::Dialer& dialer,
                                       const Options& options);

}  // namespace cairn::etcd::migration
