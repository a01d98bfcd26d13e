#include "src/cluster/member/groups/mover.h"

#include <algorithm>
#include <utility>
#include <vector>

#include "src/base/log.h"
#include "src/base/mutation.h"
#include "src/cluster/background/proposal.h"
#include "src/cluster/background/report.h"
#include "src/cluster/member/groups/group_frames.h"
#include "src/cluster/member/host_loop.h"
#include "src/raft/conf_change/conf_change.h"
#include "src/replication/replica/membership/witness_changes.h"

namespace cairn::member {
namespace {

using raft::ConfChange;
using raft::ConfChangeKind;

// In election timeouts: how long a leaving copy may take for its open calls.
constexpr int kDrainTimeout = 30;

bool Among(const std::vector<NodeId>& sorted, NodeId id) {
  return std::ranges::binary_search(sorted, id);
}

}  // namespace

bool AllWantedVote(const placement::StoreRecord& record, const raft::ConfState& conf) {
  return std::ranges::includes(conf.voters, record.wanted.members);
}

Mover::Mover(HostLoop& host, GroupScope& scope, replica::Replica& replica,
             const placement::StoreRecord& record, const replica::Settings& settings,
             std::function<bool()> has_open_calls)
    : host_(host),
      scope_(scope),
      replica_(replica),
      record_(record),
      settings_(settings),
      has_open_calls_(std::move(has_open_calls)),
      self_(host.self()) {
  // A request may come from an earlier leader, so it says nothing, and the step is chosen here.
  replica_.SetConfHandler([this](std::string_view command) -> Result<std::vector<ConfChange>> {
    const auto change = command.empty() ? NextChange(replica_.status()) : std::nullopt;
    if (change) return std::vector{*change};
    return Status(StatusCode::kFailedPrecondition,
                  "the members of a named store change only by `cairn store move`");
  });
  OnRecordChanged();
}

void Mover::OnRecordChanged() {
  if (leaving_.generation != record_.generation) leaving_ = {record_.generation};
  if (record_.moving() && (!move_ || move_->done())) move_.emplace(Move()).Start();
}

void Mover::OnDrained(NodeId member, uint64_t generation) {
  if (generation == leaving_.generation) leaving_.drained.insert(member);
}

env::Time Mover::Deadline() const { return scope_.Now() + 3 * settings_.election_timeout; }

bool Mover::Succeeded(const char* step, const Status& outcome) const {
  background::LogFailure(step, record_.name)(outcome);
  return outcome.ok();
}

// A step that has failed is simply chosen again. This is no background::Job, because its runner would
// tick for each store that does not move.
env::Routine<> Mover::Move() {
  co_await env::NextTurn(scope_);
  while (record_.moving() && replica_.stopped().ok()) {
    co_await Step();
    co_await env::Sleep(scope_, settings_.heartbeat_interval);
  }
}

env::Routine<> Mover::Step() {
  if (!record_.IsHolder(self_)) {
    const placement::MapCommand announce =
        placement::Announce{record_.group, record_.generation, self_};
    co_return co_await Tell(announce);
  }
  const raft::NodeStatus status = replica_.status();
  if (status.role == raft::Role::kLeader) co_return co_await Lead(status);
  if (record_.wanted.Has(self_) || !AllWantedVote(record_, status.conf) || status.leader == kNobody)
    co_return;
  if (!has_open_calls_())
    SendNumbers(scope_, status.leader, kDrainedFrame, {record_.group.value, record_.generation});
}

// The map answers from outside the group, so only the guard keeps a closed group from going on.
env::Routine<> Mover::Tell(const placement::MapCommand& command) {
  const env::Future<Status> proposal;
  host_.admin().Propose(command, Deadline(), scope_.Guard(background::StatusSetter(proposal)));
  const Status told = co_await proposal;
  Succeeded("record a step of a move", told);
}

// ---- The leader ----

env::Routine<> Mover::Lead(const raft::NodeStatus& status) {
  const env::Future<Status> request;
  // An earlier leader may have ended a move that this member has not heard of.
  if (fresh_in_ != status.term) {
    host_.admin().Refresh(Deadline(), scope_.Guard(request.Setter()));
    const Status read = co_await request;
    if (Succeeded("read the map for a move", read)) fresh_in_ = status.term;
    co_return;
  }
  if (!status.conf_committed || raft::conf_change::IsJoint(status.conf)) co_return;
  if (Arrived(status)) co_return co_await EndMove();
  if (AllWantedVote(record_, status.conf)) {
    if (!record_.wanted.Has(self_)) co_return co_await HandOver(status);
    if (!leaving_.since) leaving_.since = scope_.Now();
  }
  if (!NextChange(status)) co_return;
  replica_.ProposeConfChange({}, Deadline(), background::StatusSetter(request));
  const Status changed = co_await request;
  Succeeded("change the members of a store", changed);
}

bool Mover::IsUpToDate(const raft::NodeStatus& status, NodeId id) const {
  const auto peer = std::ranges::find(status.peers, id, &raft::PeerStatus::id);
  if (peer == status.peers.end() || !host_.Reaches(id)) return false;
  // The leader may remember a member that has just come back as caught up, with its deleted copy.
  const bool heard = !Among(status.conf.learners, id) || peer->match >= status.conf_index;
  return heard && peer->recent_active && peer->caught_up;
}

std::optional<ConfChange> Mover::NextChange(const raft::NodeStatus& status) const {
  if (!record_.moving() || fresh_in_ != status.term) return std::nullopt;
  const raft::ConfState& conf = status.conf;
  for (const NodeId id : conf.learners) {
    if (Among(conf.witnesses, id)) continue;
    if (!record_.wanted.Has(id)) return ConfChange{ConfChangeKind::kRemove, id};
    if (IsUpToDate(status, id)) return ConfChange{ConfChangeKind::kAddVoter, id};
  }
  for (const NodeId id : record_.wanted.members) {
    if (record_.IsHolder(id) && !raft::conf_change::Holds(conf, id)) {
      return ConfChange{ConfChangeKind::kAddLearner, id};
    }
  }
  if (!AllWantedVote(record_, conf)) return std::nullopt;
  if (const auto removal = NextRemoval(status)) return removal;
  const auto change = replica::NextWitnessChange(status, record_.wanted.witness);
  if (!change || change->kind != ConfChangeKind::kRemove) return change;
  // A working witness goes last, because a leaving member may be dead without anybody knowing yet.
  const bool others_leave = conf.voters.size() > record_.wanted.members.size() + 1;
  if (others_leave && IsUpToDate(status, change->node)) return std::nullopt;
  return CanSpare(status, change->node) ? change : std::nullopt;
}

// A removal counts as soon as it is in the log, and only a majority of the rest can commit it.
bool Mover::CanSpare(const raft::NodeStatus& status, NodeId id) const {
  std::vector<NodeId> rest = status.conf.voters;
  std::erase(rest, id);
  const auto works = [&](NodeId other) { return IsUpToDate(status, other); };
  return 2 * std::ranges::count_if(rest, works) > std::ssize(rest);
}

std::optional<ConfChange> Mover::NextRemoval(const raft::NodeStatus& status) const {
  const std::vector<NodeId>& voters = status.conf.voters;
  const bool waited =
      leaving_.since && scope_.Now() - *leaving_.since > kDrainTimeout * settings_.election_timeout;
  for (const raft::PeerStatus& peer : status.peers) {
    const NodeId id = peer.id;
    if (!Among(voters, id) || Among(status.conf.witnesses, id)) continue;
    if (id == self_ || record_.wanted.Has(id)) continue;
    if (peer.recent_active && !leaving_.drained.contains(id) && !waited) continue;
    if (CanSpare(status, id)) return ConfChange{ConfChangeKind::kRemove, id};
  }
  return std::nullopt;
}

env::Routine<> Mover::HandOver(const raft::NodeStatus& status) {
  std::vector<NodeId> able = record_.wanted.members;
  std::erase_if(able, [&](NodeId id) { return !IsUpToDate(status, id); });
  if (able.empty()) co_return;
  const env::Future<Status> transfer;
  replica_.TransferLeadership(able[scope_.random().Below(able.size())], transfer.Setter());
  const Status handed = co_await transfer;
  if (Succeeded("hand a store over for a move", handed)) co_return;
  // Writes wait during an attempt, so a failed one is not repeated at once.
  co_await env::Sleep(scope_, Deadline() - scope_.Now());
}

bool Mover::Arrived(const raft::NodeStatus& status) const {
  if (MUTATION("copy-deleted-while-it-votes")) return AllWantedVote(record_, status.conf);
  return status.conf_committed && status.conf == placement::ConfOf(record_.wanted);
}

// The read proves that this member still led after it had seen this generation. So every later
// leader refreshes its map late enough to see it too, and adds no copy that is about to be deleted.
env::Routine<> Mover::EndMove() {
  const uint64_t generation = record_.generation;
  const Status read = co_await background::ReadIndex(replica_, Deadline());
  if (!Succeeded("confirm the end of a move", read)) co_return;
  const raft::NodeStatus status = replica_.status();
  const bool leads = status.role == raft::Role::kLeader && status.term == fresh_in_;
  if (!leads || generation != record_.generation || !Arrived(status)) co_return;
  log::Info("a store has arrived on its new members", {{"store", record_.name}});
  const placement::MapCommand settle = placement::Settle{record_.group, generation};
  co_await Tell(settle);
}

}  // namespace cairn::member
