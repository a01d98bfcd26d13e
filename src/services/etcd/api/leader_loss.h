// LeaderLoss: notices that there has been no leader for a while.
//
// Streams whose clients require a leader (`hasleader`) end then. As in etcd, they do not end at once,
// because all their clients would reconnect at every election.
#pragma once

#include "src/env/timer.h"
#include "src/services/etcd/api/this_member.h"

namespace cairn::etcd {

class LeaderLoss {
 public:
  // `lost` runs each time that there has been no leader for three election timeouts. The references
  // must outlive this object.
  LeaderLoss(env::Executor& executor, const ThisMember& member, env::Duration election_timeout,
             env::Task lost);

  // Call this when the replica's leader changes.
  void OnReplicaChanged();

 private:
  env::Executor& executor_;
  const ThisMember& member_;
  const env::Duration timeout_;
  env::Task lost_;
  env::Timer timer_{executor_};  // while there is no leader
};

}  // namespace cairn::etcd
