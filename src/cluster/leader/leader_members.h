// LeaderMembers: what the leader does for changes of the members, apart from appending them.
//
// - It decides whether a change is allowed and how it changes the Raft configuration.
// - It promotes new voters once they have caught up.
// - It undoes a change that cannot be committed because a member that it needs has just died.
//
// A new voter starts as a learner of the Raft group (dissertation 4.2.1), although users see a
// voter. So it does not count for majorities until it holds the log. The existing members commit
// the change that adds it. If its process never starts, the cluster stays as available as before.
//
// Use on the executor's thread only.
#pragma once

#include <functional>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "src/cluster/background/runner.h"
#include "src/cluster/membership/cluster.h"
#include "src/replication/replica/replica.h"

namespace cairn::leader {

// Since when this member has been connected to another one without a break. nullopt: it is not.
using ConnectedSince = std::function<std::optional<env::Time>(NodeId)>;

struct LeaderMembersOptions {
  // Refuses changes that endanger the majority, like etcd's flag of that name.
  bool strict_reconfig_check = true;
  // That check counts a member only after it has been connected for this long, so not one that keeps
  // crashing. A call waits for that, so it must be well below the 5 s that etcdctl gives a call.
  env::Duration healthy_after = env::seconds(1);
  size_t max_learners = 1;
  // How often the leader checks the members that are catching up.
  env::Duration interval = env::milliseconds(100);
  // The leader undoes a change that is not committed after this time. Together with `interval` this
  // must be less than an election timeout: after that, a leader without a majority under the new
  // configuration steps down.
  env::Duration undo_after = env::milliseconds(500);
  // Part of the strict check: whether the other groups can do without this voter.
  std::function<Status(NodeId)> may_remove = [](NodeId) { return OkStatus(); };
};

class LeaderMembers {
 public:
  // All arguments must outlive this object, which becomes the replica's conf handler.
  LeaderMembers(env::Executor& executor, replica::Replica& replica,
                const membership::Cluster& cluster, NodeId self, ConnectedSince connected_since,
                const LeaderMembersOptions& options);

  // Call this from the replica's observer.
  void OnReplicaChanged();

 private:
  using Changes = std::vector<raft::ConfChange>;
  Result<Changes> Judge(std::string_view command) const;
  Result<Changes> JudgeAdd(const membership::Member& added) const;
  Result<Changes> JudgeRemove(NodeId id) const;
  Result<Changes> JudgePromote(NodeId id) const;
  Result<Changes> JudgeWitness(NodeId id) const;
  // The members that users see as voters.
  std::vector<membership::Member> Voters() const;
  bool IsReachable(const raft::NodeStatus& status, NodeId id) const;
  size_t CountHealthy(const raft::NodeStatus& status,
                      const std::vector<membership::Member>& members) const;

  std::optional<NodeId> LearnerToPromote() const;
  env::Routine<Status> Promote(background::Job& job);
  void MaybeUndo();
  // How to undo a change that may need a missing member. A promotion needs the promoted member, and
  // the removal of a voter may need all remaining ones. Until the joint configuration ends, the
  // removed voter is still a member, so nothing has to be restored. The command is then empty.
  struct Undoing {
    NodeId member;
    std::string command;
  };
  std::optional<Undoing> UndoingOf(const replica::UnappliedConf& conf) const;

  env::Executor& executor_;
  replica::Replica& replica_;
  const membership::Cluster& cluster_;
  const NodeId self_;
  const ConnectedSince connected_since_;
  const LeaderMembersOptions options_;
  // The uncommitted change, and since when the commit index has not moved. As long as it moves, the
  // change may only be waiting for many earlier entries.
  struct Open {
    LogIndex index;
    LogIndex commit;
    env::Time since;
  };
  std::optional<Open> open_;
  // Only while this member leads, so that a follower need not wake up for them.
  std::optional<background::Runner> runner_;
  std::optional<background::Job> promote_;
};

}  // namespace cairn::leader
