#include "src/cluster/leader/lease_duties.h"

#include <utility>

#include "src/store/command/command.h"

namespace cairn::leader {

LeaseDuties::LeaseDuties(env::Executor& executor, replica::Replica& replica, lease::Lessor& lessor,
                         NodeId self, const lease::KeeperOptions& options)
    : replica_(replica), lessor_(lessor), self_(self), keeper_(executor, lessor, *this, options) {}

void LeaseDuties::OnReplicaChanged() {
  if (!replica_.health().ok() || replica_.leader() != self_) return keeper_.OnRole(std::nullopt);
  const Term term = replica_.term();
  keeper_.OnRole(term);
  if (asked_in_ == term) return;
  asked_in_ = term;
  // Leases must end even if no client asks about them. So this member asks a question itself, which
  // is answered once it is confirmed as leader. If another member leads by then, that one answers,
  // and nothing happens here.
  replica_.AskLeader(lease::Encode(lease::Query{}), env::Time::Never(),
                     [](const Result<std::string>&) {});
}

lease::KeeperLog::Progress LeaseDuties::progress() const {
  const replica::Stats stats = replica_.stats();
  return {stats.proposals_committed, stats.proposals_applied, lessor_.should_wait()};
}

void LeaseDuties::Propose(lease::EntryKind kind, const std::string& body, env::Time deadline,
                          Done done) {
  command::Encode(kind == lease::EntryKind::kExpire ? command::Kind::kLeaseExpire
                                                    : command::Kind::kLeaseCheckpoint,
                  body, &command_);
  auto then = [done = std::move(done)](const Result<std::string>& reply) mutable {
    done(reply.status());
  };
  if (ends_log_ != nullptr && kind == lease::EntryKind::kExpire) {
    return ends_log_->ProposeDuty(command_, deadline, std::move(then));
  }
  replica_.Propose(command_, deadline, std::move(then));
}

}  // namespace cairn::leader
