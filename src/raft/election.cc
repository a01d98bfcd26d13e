// Timers and votes: paper 5.2 and 5.4.1; dissertation 4.2.3, 6.2 and 9.6.
#include <algorithm>

#include "src/base/mutation.h"
#include "src/raft/core.h"

namespace cairn::raft {

void RawNode::Core::OnTick() {
  ++now;
  // The commit index on disk is only a hint. It is written at heartbeat intervals if no other write
  // has carried it.
  if (now % config.heartbeat_ticks == 0 && log.commit_index() > commit_written)
    commit_write_due = true;

  if (auto* l = std::get_if<Leader>(&role)) return OnLeaderTick(*l);
  if (auto* f = std::get_if<Follower>(&role)) {
    ExpireForwardedReads(*f);
    RefuseOverdue(*f);
  }
  if (!election_timer.Tick() || !Promotable()) return;
  const bool long_silent = election_timer.elapsed() >= config.witness_after_ticks;
  if (leader() != kNobody && long_silent) lost_leader = leader();
  OnCampaign();
}

void RawNode::Core::OnLeaderTick(Leader& l) {
  // Dissertation 6.2. Only received messages count: a leader that can send but not receive would
  // otherwise keep its followers quiet forever. It can still tell a successor to take over.
  //
  // After a configuration change the leader gets an extra election timeout. The new configuration
  // may need a node that has just died, and only a leader can undo the change.
  if (config.check_quorum && now >= l.conf_appended + config.election_ticks &&
      !l.tracker.QuorumActive(config.id, now - config.election_ticks)) {
    if (const auto* next = BestSuccessor(l, /*heard_since=*/0)) Send(next->id, TimeoutNow{});
    return BecomeFollower(term, kNobody);
  }
  ExpireTransfer(l);
  MeasurePaces(l);
  if (++l.heartbeat_elapsed < config.heartbeat_ticks) return;
  l.heartbeat_elapsed = 0;
  l.heartbeat_due = true;
  l.round_due = l.round_due || leases();
  AnswerRejoinRequests(l);
  for (tracker::Progress& p : l.tracker.all()) {
    p.stalled = p.match == p.match_at_heartbeat && p.match < log.last_index();
    p.match_at_heartbeat = p.match;
    p.UpdateCaughtUp(log.last_index(), now, config.election_ticks);
  }
  l.tracker.ForgetLeavers(config.id, confs.index(),
                          now - std::min<uint64_t>(now, 2 * config.election_ticks));
  if (l.transfer.has_value()) TellSuccessor(l);
  TransferIfUnfit(l);
  FinishConfChange(l);
}

bool RawNode::Core::Promotable() const {
  const bool witness = config.witness || conf_change::IsWitness(conf(), config.id);
  if (witness && !MUTATION("witness-leads")) return false;
  return FitToLead() && rejoin_nonce == 0 && confs.MayLead(config.id);
}

void RawNode::Core::OnCampaign() {
  if (std::holds_alternative<Leader>(role) || !Promotable() || VoteIsPromised()) return;
  if (config.pre_vote) {
    BecomePreCandidate();
  } else {
    BecomeCandidate(/*by_transfer=*/false);
  }
}

bool RawNode::Core::HeardFromLeader() const {
  if (std::holds_alternative<Leader>(role)) return true;
  if (const auto* f = std::get_if<Follower>(&role);
      f != nullptr && f->leader_lost.has_value() &&
      now - *f->leader_lost >= config.heartbeat_ticks) {
    return false;
  }
  return leader() != kNobody && election_timer.elapsed() < config.election_ticks;
}

void RawNode::Core::OnPeerLost(const PeerLost& e) {
  auto* f = std::get_if<Follower>(&role);
  if (f == nullptr || f->leader != e.peer || e.peer == kNobody || !config.pre_vote) return;
  f->leader_lost = now;
  lost_leader = e.peer;
  election_timer.Shorten(config);
}

// Says how this node would vote in the requested term, without casting the vote.
void RawNode::Core::OnRequestPreVote(const Message& m, const RequestPreVote& r) {
  if (rejoin_nonce != 0) return;
  // Dissertation 9.6: refuse while the leader is alive.
  if (HeardFromLeader() || VoteIsPromised()) return;
  const bool free = m.term > term ||
                    (m.term == term && leader() == kNobody && (vote == kNobody || vote == m.from));
  if (free && r.last >= LastId()) {
    SendInTerm(m.from, m.term, RequestPreVoteReply{.granted = true});
  } else {
    // Our term, if higher, brings the candidate up to date, so that its next election can succeed.
    SendInTerm(m.from, std::max(term, Term(m.term.value - 1)),
               RequestPreVoteReply{.granted = false});
  }
}

void RawNode::Core::OnRequestPreVoteReply(const Message& m, const RequestPreVoteReply& r) {
  if (!r.granted && m.term > term) return BecomeFollower(m.term, kNobody);
  auto* c = std::get_if<PreCandidate>(&role);
  if (c == nullptr || !confs.voters().contains(m.from) ||
      m.term != (r.granted ? term.Next() : term))
    return;
  c->ballot.Record(m.from, r.granted);
  CountPreVotes();
}

void RawNode::Core::OnRequestVote(const Message& m, const RequestVote& r) {
  if (rejoin_nonce != 0 && !MUTATION("rejoin-votes")) return;  // it may have voted for another node
  const bool free = vote == m.from || (vote == kNobody && leader() == kNobody);
  bool granted = free && r.last >= LastId();  // paper 5.4.1
  if (MUTATION("vote-without-log-check")) granted = free;
  if (granted) {
    if (vote != m.from) {
      vote = m.from;
      writes.TermOrVoteChanged();
    }
    election_timer.Reset(config);
  }
  if (MUTATION("vote-not-durable")) return Send(m.from, RequestVoteReply{.granted = granted});
  Promise(m.from, RequestVoteReply{.granted = granted});
}

void RawNode::Core::OnRequestVoteReply(const Message& m, const RequestVoteReply& r) {
  auto* c = std::get_if<Candidate>(&role);
  if (c == nullptr || !confs.voters().contains(m.from)) return;
  c->ballot.Record(m.from, r.granted);
  CountVotes();
}

void RawNode::Core::CountPreVotes() {
  switch (std::get<PreCandidate>(role).ballot.Result(confs.voters())) {
    case quorum::VoteResult::kWon:
      return BecomeCandidate(/*by_transfer=*/false);
    case quorum::VoteResult::kLost:
      return BecomeFollower(term, kNobody);
    case quorum::VoteResult::kPending:
      return;
  }
}

void RawNode::Core::CountVotes() {
  // We do not lead before our own vote is durable, whatever the others voted. Otherwise entries
  // that we append as leader could survive a crash that forgets the vote for this term.
  const Ballot& ballot = std::get<Candidate>(role).ballot;
  switch (ballot.Result(confs.voters())) {
    case quorum::VoteResult::kWon:
      if (ballot.Of(config.id).has_value()) BecomeLeader();
      return;
    case quorum::VoteResult::kLost:
      return BecomeFollower(term, kNobody);
    case quorum::VoteResult::kPending:
      return;
  }
}

}  // namespace cairn::raft
