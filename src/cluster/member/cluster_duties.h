// ClusterDuties: what the first group does for the whole cluster. It agrees on the version of the
// formats, and judges changes of the members.
#pragma once

#include <functional>

#include "src/cluster/leader/leader_members.h"
#include "src/cluster/member/group_state.h"
#include "src/cluster/version/version_keeper.h"

namespace cairn::member {

class HostLoop;

class ClusterDuties {
 public:
  // All arguments outlive it. It becomes the replica's conf handler.
  ClusterDuties(HostLoop& host, env::Executor& executor, replica::Replica& replica,
                const GroupState& state, const GroupOptions& options,
                std::function<bool()> rejoining);

  // Call this from the replica's observer.
  void OnReplicaChanged() {
    versions_.OnReplicaChanged();
    members_.OnReplicaChanged();
  }

 private:
  version::VersionKeeper versions_;
  leader::LeaderMembers members_;
};

}  // namespace cairn::member
