// VersionKeeper: publishes the versions that this member supports, once and after every change. The
// leader's keeper also proposes the highest version that all members support. See
// docs/operating/versions.md.
//
// A cluster below kOldestServed serves nobody, so its leader does not wait for absent members. It
// publishes for them: the newest version if they have never run, and otherwise kOldestServed.
//
// Use on the executor's thread only.
#pragma once

#include <functional>
#include <string>

#include "src/base/status.h"
#include "src/base/types.h"
#include "src/cluster/background/runner.h"
#include "src/cluster/membership/cluster.h"
#include "src/cluster/version/versions.h"
#include "src/replication/replica/replica.h"

namespace cairn::version {

class VersionKeeper {
 public:
  // Checks for work every second, or every election timeout if that is shorter. All arguments must
  // outlive the keeper.
  //
  // A member that has published its versions may be given new stores. So the keeper waits until the
  // member is `ready` to begin one without a rejoin request.
  VersionKeeper(env::Executor& executor, background::Board& board, replica::Replica& replica,
                const Versions& versions, const membership::Cluster& cluster, NodeId self,
                env::Duration election_timeout, std::function<bool()> ready,
                std::function<bool(NodeId)> reaches);

  // Call this from the replica's observer.
  void OnReplicaChanged();

 private:
  env::Routine<Status> Pass(background::Job& job);
  std::string NextCommand() const;
  std::string NextStepToServe() const;

  env::Executor& executor_;
  replica::Replica& replica_;
  const Versions& versions_;
  const membership::Cluster& cluster_;
  const NodeId self_;
  const env::Duration election_timeout_;
  const std::function<bool()> ready_;
  const std::function<bool(NodeId)> reaches_;
  bool published_ = false;  // as of the last pass
  // The last term in which this member, as the leader, has applied all earlier entries, and when.
  Term caught_up_in_;
  env::Time caught_up_at_;
  background::Runner runner_;
  background::Job job_;
  env::Timer wake_{executor_};
};

}  // namespace cairn::version
