#include "src/cluster/leader/leader_members.h"

#include <algorithm>
#include <utility>

#include "src/base/log.h"
#include "src/base/mutation.h"
#include "src/cluster/background/proposal.h"
#include "src/cluster/membership/commands.h"
#include "src/cluster/membership/errors.h"
#include "src/raft/conf_change/conf_change.h"
#include "src/store/command/command.h"

namespace cairn::leader {
namespace {

using membership::Member;

size_t Quorum(size_t voters) { return voters / 2 + 1; }

// A new voter counts once it votes.
size_t Started(const std::vector<Member>& members) {
  return static_cast<size_t>(std::ranges::count_if(
      members, [](const Member& m) { return !m.name.empty() && !m.joining; }));
}

const raft::PeerStatus* Find(const raft::NodeStatus& status, NodeId id) {
  const auto at = std::ranges::find(status.peers, id, &raft::PeerStatus::id);
  return at == status.peers.end() ? nullptr : &*at;
}

bool WitnessVotes(const raft::ConfState& conf) {
  return std::ranges::find_first_of(conf.voters, conf.witnesses) != conf.voters.end();
}

}  // namespace

LeaderMembers::LeaderMembers(env::Executor& executor, replica::Replica& replica,
                             const membership::Cluster& cluster, NodeId self,
                             ConnectedSince connected_since, const LeaderMembersOptions& options)
    : executor_(executor),
      replica_(replica),
      cluster_(cluster),
      self_(self),
      connected_since_(std::move(connected_since)),
      options_(options) {
  replica_.SetConfHandler([this](std::string_view command) { return Judge(command); });
}

// ---- Whether a change is allowed ----

Result<LeaderMembers::Changes> LeaderMembers::Judge(std::string_view command) const {
  if (command.empty()) return command::Malformed();
  const std::optional<Member> named = membership::DecodeCommandBody(command.substr(1));
  if (!named) return command::Malformed();
  switch (command::Kind{static_cast<uint8_t>(command[0])}) {
    case command::Kind::kMemberAdd:
      return JudgeAdd(*named);
    case command::Kind::kMemberRemove:
      return JudgeRemove(named->id);
    case command::Kind::kMemberPromote:
      return JudgePromote(named->id);
    case command::Kind::kMemberWitness:
      return JudgeWitness(named->id);
    default:
      return command::Malformed();
  }
}

std::vector<Member> LeaderMembers::Voters() const {
  std::vector<Member> voters = cluster_.Members();
  std::erase_if(voters, [](const Member& m) { return m.is_learner; });
  return voters;
}

// The core notices a silent member only after an election timeout, and a new leader knows nothing
// of the others yet. But the connections of a dead process break at once.
bool LeaderMembers::IsReachable(const raft::NodeStatus& status, NodeId id) const {
  const raft::PeerStatus* peer = Find(status, id);
  return peer != nullptr && peer->recent_active && (id == self_ || connected_since_(id));
}

size_t LeaderMembers::CountHealthy(const raft::NodeStatus& status,
                                   const std::vector<Member>& members) const {
  const env::Time now = executor_.Now();
  return static_cast<size_t>(std::ranges::count_if(members, [&](const Member& m) {
    if (!IsReachable(status, m.id)) return false;
    return m.id == self_ || now - *connected_since_(m.id) >= options_.healthy_after;
  }));
}

Result<LeaderMembers::Changes> LeaderMembers::JudgeAdd(const Member& added) const {
  const NodeId id = added.id;
  if (id == kNobody || cluster_.Find(id) || cluster_.Removed(id)) {
    return membership::MemberExists();
  }
  const std::vector<Member> members = cluster_.Members();
  if (added.peer_urls.empty()) return membership::BadUrls();
  if (membership::UsesAnyOf(members, id, added.peer_urls)) return membership::PeerUrlsExist();
  const std::vector<Member> voters = Voters();
  if (added.is_learner && members.size() - voters.size() >= options_.max_learners) {
    return membership::TooManyLearners();
  }
  if (options_.strict_reconfig_check) {
    // A second member cannot start before it is added.
    const bool second = voters.size() == 1 && Started(voters) == 1;
    if (!added.is_learner && !second && Started(voters) < Quorum(voters.size() + 1)) {
      return membership::NotEnoughStarted();
    }
    // A learner changes no majority. A voter does, and may fail right after its promotion.
    const size_t needed =
        std::min(voters.size(), Quorum(voters.size() + (added.is_learner ? 0 : 1)));
    if (CountHealthy(replica_.status(), voters) < needed) return membership::Unhealthy();
  }
  return Changes{{raft::ConfChangeKind::kAddLearner, id}};
}

Result<LeaderMembers::Changes> LeaderMembers::JudgeRemove(NodeId id) const {
  const std::optional<Member> member = cluster_.Find(id);
  if (!member) return membership::MemberNotFound();
  const raft::NodeStatus status = replica_.status();
  const Changes change{{raft::ConfChangeKind::kRemove, id}};
  if (status.conf.voters == std::vector<NodeId>{id}) return membership::NotEnoughStarted();
  const bool votes = !member->is_learner && !member->joining;
  if (!votes || !options_.strict_reconfig_check) return change;
  const std::vector<Member> voters = Voters();
  std::vector<Member> left = voters;
  std::erase_if(left, [id](const Member& m) { return m.id == id; });
  if (left.empty() || Started(left) < Quorum(left.size())) return membership::NotEnoughStarted();
  if (Status s = options_.may_remove(id); !s.ok()) return s;
  // Removing a member that is down does not endanger the majority.
  if (!IsReachable(status, id)) return change;
  if (CountHealthy(status, voters) < 2 + (voters.size() - 1) / 2) return membership::Unhealthy();
  return change;
}

Result<LeaderMembers::Changes> LeaderMembers::JudgePromote(NodeId id) const {
  const std::optional<Member> member = cluster_.Find(id);
  if (!member) return membership::MemberNotFound();
  if (!member->is_learner && !member->joining) return membership::NotLearner();
  const raft::NodeStatus status = replica_.status();
  const raft::PeerStatus* peer = Find(status, id);
  const bool ready = peer != nullptr && peer->caught_up && IsReachable(status, id);
  if (!ready && !MUTATION("learner-not-caught-up")) return membership::LearnerNotReady();
  if (member->is_learner && options_.strict_reconfig_check) {
    const std::vector<Member> voters = Voters();
    if (Started(voters) + 1 < Quorum(voters.size() + 1)) return membership::NotEnoughStarted();
  }
  return Changes{{raft::ConfChangeKind::kAddVoter, id}};
}

// A member with a name has run with data, and stores may count on its copies.
Result<LeaderMembers::Changes> LeaderMembers::JudgeWitness(NodeId id) const {
  const std::optional<Member> member = cluster_.Find(id);
  if (!member) return membership::MemberNotFound();
  if (!member->name.empty()) return membership::MemberExists();
  return Changes{{raft::ConfChangeKind::kAddWitness, member->id}};
}

// ---- What the leader does on its own ----

void LeaderMembers::OnReplicaChanged() {
  const bool leads = replica_.health().ok() && replica_.leader() == self_;
  if (leads == runner_.has_value()) return;
  promote_.reset();
  runner_.reset();
  open_.reset();
  if (!leads) return;
  runner_.emplace(executor_, "", options_.interval, [this] { MaybeUndo(); });
  promote_.emplace(*runner_, "promote learners", "members",
                   std::bind_front(&LeaderMembers::Promote, this));
}

std::optional<NodeId> LeaderMembers::LearnerToPromote() const {
  const raft::NodeStatus status = replica_.status();
  if (status.role != raft::Role::kLeader || !status.conf_committed) return std::nullopt;
  for (const NodeId id : status.conf.learners) {
    const raft::PeerStatus* peer = Find(status, id);
    if (peer == nullptr || !peer->caught_up || !IsReachable(status, id)) continue;
    if (peer->witness && WitnessVotes(status.conf)) continue;  // it waits to replace that one
    const std::optional<Member> member = cluster_.Find(id);
    if (member && member->joining) return id;
  }
  return std::nullopt;
}

env::Routine<Status> LeaderMembers::Promote(background::Job& job) {
  const std::optional<NodeId> id = LearnerToPromote();
  if (!id) co_return OkStatus();
  job.PauseFor({});  // no backoff: the cluster lacks a voter meanwhile
  const env::Future<Status> applied;
  replica_.ProposeConfChange(membership::PromoteCommand(*id),
                             executor_.Now() + 10 * options_.undo_after,
                             background::StatusSetter(applied));
  const Status status = co_await applied;
  if (status.ok()) log::Info("a member has caught up and votes", {{"member", *id}});
  co_return status;
}

void LeaderMembers::MaybeUndo() {
  const raft::NodeStatus status = replica_.status();
  if (status.role != raft::Role::kLeader) return;
  if (status.conf_committed) return open_.reset();
  if (!open_ || open_->index != status.conf_index || open_->commit != status.commit_index) {
    open_ = Open{status.conf_index, status.commit_index, executor_.Now()};
    return;
  }
  if (executor_.Now() - open_->since < options_.undo_after) return;
  const std::vector<replica::UnappliedConf> confs = replica_.UnappliedConfs();
  if (confs.empty() || confs.back().index != status.conf_index || confs.back().by_leader) return;
  const std::optional<Undoing> undoing = UndoingOf(confs.back());
  if (!undoing || !replica_.UndoConfChange(undoing->command).ok()) return;
  open_.reset();
  log::Warn("a membership change cannot be committed and is undone", {{"member", undoing->member}});
}

std::optional<LeaderMembers::Undoing> LeaderMembers::UndoingOf(
    const replica::UnappliedConf& conf) const {
  const std::string_view command = conf.command.view();
  if (command.empty()) return std::nullopt;
  const command::Kind kind{static_cast<uint8_t>(command[0])};
  const std::optional<Member> named = membership::DecodeCommandBody(command.substr(1));
  if (!named) return std::nullopt;
  if (kind == command::Kind::kMemberRemove && raft::conf_change::IsJoint(conf.conf)) {
    return Undoing{named->id, {}};
  }
  if (kind != command::Kind::kMemberPromote) return std::nullopt;
  const std::optional<Member> before = cluster_.Find(named->id);
  if (!before) return std::nullopt;
  Undoing undoing{before->id, {}};
  command::Encode(command::Kind::kMemberRestore, membership::EncodeMember(*before),
                  &undoing.command);
  return undoing;
}

}  // namespace cairn::leader
