// Every change of role.
#include "src/raft/roles.h"

#include <utility>

#include "src/base/check.h"
#include "src/raft/core.h"

namespace cairn::raft {

void Ballot::Record(NodeId id, bool granted) {
  if (!Of(id).has_value()) votes_.emplace_back(id, granted);
}

std::optional<bool> Ballot::Of(NodeId id) const {
  for (const auto& [voter, granted] : votes_) {
    if (voter == id) return granted;
  }
  return std::nullopt;
}

NodeId RawNode::Core::leader() const {
  if (std::holds_alternative<Leader>(role)) return config.id;
  if (const auto* f = std::get_if<Follower>(&role)) return f->leader;
  return kNobody;
}

void RawNode::Core::BecomeFollower(Term new_term, NodeId leader_id) {
  CHECK_GE(new_term, term);
  DropReads();
  // A follower that only learns of a new term does not restart its timer. Paper 5.2 restarts it
  // only for a message from the leader or a granted vote, so that failed candidates do not delay
  // the best one.
  if (!std::holds_alternative<Follower>(role) || leader_id != kNobody) election_timer.Reset(config);
  if (new_term > term) {
    term = new_term;
    vote = kNobody;
    writes.TermOrVoteChanged();
  }
  Follower f;
  f.leader = leader_id;
  role = std::move(f);
}

void RawNode::Core::BecomePreCandidate() {
  DropReads();
  election_timer.Reset(config);
  role = PreCandidate{};
  for (const NodeId id : confs.members()) {
    if (id != config.id && confs.voters().contains(id)) {
      SendInTerm(id, term.Next(), RequestPreVote{.last = log.last()});
    }
  }
  std::get<PreCandidate>(role).ballot.Record(config.id, true);
  CountPreVotes();
}

void RawNode::Core::BecomeCandidate(bool by_transfer) {
  DropReads();
  election_timer.Reset(config);
  term = term.Next();
  vote = config.id;
  writes.TermOrVoteChanged();
  role = Candidate{};
  for (const NodeId id : confs.members()) {
    if (id != config.id && confs.voters().contains(id)) {
      Promise(id, RequestVote{.last = log.last(), .by_transfer = by_transfer});
    }
  }
}

void RawNode::Core::BecomeLeader() {
  CHECK(std::holds_alternative<Candidate>(role) && vote == config.id);
  CHECK(writes.term_and_vote_durable());
  const LogIndex first = log.last_index().Next();
  Leader l{.tracker = tracker::ProgressTracker(conf(), first, now, config),
           .term_start = first,
           .uncommitted_bytes = 0,
           .heartbeat_elapsed = 0,
           .heartbeat_due = false,
           .round = 1,
           .reads = {},
           .lease = {},
           .round_due = leases(),
           .transfer = {},
           .transfer_failed = {}};
  tracker::Progress* self = l.tracker.Find(config.id);
  self->MaybeUpdateMatch(Acknowledgeable(log.stable_index()));
  self->round_acked = l.round;
  // It was waited for before the election, so a witness need not wait again.
  if (tracker::Progress* lost = l.tracker.Find(lost_leader);
      lost != nullptr && config.witness_after_ticks > 0 && !conf().witnesses.empty()) {
    lost->pace.LeaveOut();
  }
  Leader& leader_role = role.emplace<Leader>(std::move(l));
  // Before an entry of this term is committed, a leader must not commit earlier entries by counting
  // replicas (paper 5.4.2) or serve reads (dissertation 6.4). The no-op ends this state quickly.
  AppendOwn(leader_role, EntryType::kNoOp, SharedBytes());
}

Follower& RawNode::Core::FollowLeader(NodeId id) {
  // The promise must survive a restart, so the answer that carries it waits until the disk has it.
  if (leases() && vote_promise.Extend(clock)) writes.TermOrVoteChanged();
  CHECK(!std::holds_alternative<Leader>(role), "two leaders in one term");
  lost_leader = kNobody;
  auto* f = std::get_if<Follower>(&role);
  if (f == nullptr) {
    BecomeFollower(term, id);
    return std::get<Follower>(role);
  }
  CHECK(f->leader == kNobody || f->leader == id, "two leaders in one term");
  f->leader = id;
  f->leader_lost.reset();
  election_timer.Reset(config);
  return *f;
}

}  // namespace cairn::raft
