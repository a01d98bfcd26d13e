// LeaseDuties: what a leader does for the leases of clients. It connects a Keeper
// (src/store/lease/keeper.h) with its replica. The keeper starts when this member is the confirmed
// leader and has applied its term's no-op. It answers the members' questions about leases, and its
// decisions go into the log.
//
// Use on the executor's thread only.
#pragma once

#include <optional>
#include <string>

#include "src/cluster/leader/duty_log.h"
#include "src/env/executor.h"
#include "src/replication/replica/replica.h"
#include "src/store/lease/keeper.h"
#include "src/store/lease/lessor.h"

namespace cairn::leader {

class LeaseDuties final : private lease::KeeperLog {
 public:
  // All arguments must outlive this object. Its owner must forward the replica's questions about
  // leases to keeper().
  LeaseDuties(env::Executor& executor, replica::Replica& replica, lease::Lessor& lessor,
              NodeId self, const lease::KeeperOptions& options);
  LeaseDuties(const LeaseDuties&) = delete;
  LeaseDuties& operator=(const LeaseDuties&) = delete;

  // Call this from the replica's observer.
  void OnReplicaChanged();
  // The ends of leases go there, unless it is null.
  void SetLog(DutyLog* log) { ends_log_ = log; }

  lease::Keeper& keeper() { return keeper_; }
  const lease::Keeper& keeper() const { return keeper_; }

 private:
  Progress progress() const override;
  void Propose(lease::EntryKind kind, const std::string& body, env::Time deadline,
               Done done) override;

  replica::Replica& replica_;
  const lease::Lessor& lessor_;
  const NodeId self_;
  DutyLog* ends_log_ = nullptr;
  std::optional<Term> asked_in_;  // the last term in which we asked to be confirmed as leader
  std::string command_;           // a member only to avoid allocations
  lease::Keeper keeper_;
};

}  // namespace cairn::leader
