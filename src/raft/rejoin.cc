// How a leader readmits a node that has lost its promises (docs/internals/snapshots.md, "Identity
// or hard state lost").
//
//   follower  sends a RejoinRequest instead of every acknowledgement and heartbeat reply
//   leader    stops counting it, but keeps sending to it; appends an entry after the request,
//             and once that is committed without the node, sends a Readmission
//   follower  holds the leader's log durably up to that entry: it makes promises again
//
// The node may have forgotten what it promised, but none of that matters any more. A majority
// without it has acknowledged an entry that is newer than all its promises, and it no longer votes
// in that entry's term. docs/internals/snapshots.md#damage has the proof.
#include <algorithm>

#include "src/base/mutation.h"
#include "src/raft/core.h"

namespace cairn::raft {

using tracker::Progress;

// ---- Leader ----

void RawNode::Core::OnRejoinRequest(const Message& m, const RejoinRequest& said) {
  auto* l = std::get_if<Leader>(&role);
  if (l == nullptr || said.number == 0) return;
  Progress* p = Heard(*l, m.from, 0);
  if (p == nullptr) return;
  if (p->rejoin_nonce != said.number) {
    // None of its earlier acknowledgements can be relied on.
    p->BeginAnew(log.last_index().Next(), now, config);
    p->rejoin_nonce = said.number;
    p->rejoin_after = log.last_index();
    // After readmission the node answers this round or a later one. A delayed answer from before
    // the loss carries an earlier round, so we can tell them apart.
    p->rejoin_round = l->round + 1;
    l->lease.End();  // its promise not to vote is lost too
    l->round_due = true;
  }
  SendAgain(*p);  // it does not answer heartbeats, so the rejoin request shows that it is alive
  OnMatch(*l, *p, said.match);
}

// Runs with each heartbeat. The answer is repeated until the node acknowledges again.
void RawNode::Core::AnswerRejoinRequests(Leader& l) {
  bool entry_wanted = false;
  for (Progress& p : l.tracker.all()) {
    if (p.rejoin_nonce == 0) continue;
    if (log.commit_index() > p.rejoin_after && log.commit_index() >= l.term_start) {
      const LogIndex index = p.rejoin_after.Next();
      p.witness ? SendNote(l, p, index)
                : Send(p.id, Readmission{.number = p.rejoin_nonce, .index = index});
    }
    entry_wanted |= log.last_index() == p.rejoin_after;
  }
  if (entry_wanted && !l.transfer.has_value()) AppendOwn(l, EntryType::kNoOp, SharedBytes());
}

// ---- Follower ----

void RawNode::Core::OnReadmission(const Message& m, const Readmission& r) {
  Follower& f = FollowLeader(m.from);
  // Our first acknowledgement may have been lost, so the leader does not count us yet.
  if (rejoin_nonce == 0) {
    f.ack_due = true;
    f.ack_round = std::max(f.ack_round, f.heard_round);
  }
  if (rejoin_nonce == 0 || r.number != rejoin_nonce) return;
  f.readmitted_at = r.index;
  MaybeReadmit();
}

// The node votes only in later terms, because it durably gives its vote in this term to the leader.
void RawNode::Core::MaybeReadmit() {
  auto* f = std::get_if<Follower>(&role);
  if (rejoin_nonce == 0 || f == nullptr || f->readmitted_at.value == 0) return;
  if (VerifiedAndStable(*f) < f->readmitted_at) return;
  if (vote == kNobody) {
    vote = f->leader;
    writes.TermOrVoteChanged();
  }
  if (!writes.term_and_vote_durable()) return;
  rejoin_nonce = 0;
  readmitted = true;
  f->ack_due = true;
}

}  // namespace cairn::raft
