#pragma once

#include "src/env/time.h"
#include "src/replication/snapshot/fetch.h"

namespace cairn::member {

struct SnapshotOptions {
  snapshot::FetchOptions fetch;
  // When nobody has asked for a snapshot for this long, it is no longer offered, and the log is cut
  // again.
  env::Duration offer_for = env::seconds(60);
  // A member that searches for a snapshot asks the next member after this time. It gives up a
  // source that has owed an answer ten times as long, if there is another way.
  env::Duration ask_again = env::seconds(1);
};

}  // namespace cairn::member
