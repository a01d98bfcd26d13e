// Snapshots (paper 7, dissertation 5). The core decides when a snapshot is needed, which one, and
// whether it may still be installed. The caller creates it and transfers its data.
//
//   leader    needs one for a peer                 Ready::snapshot_requests
//             has one                              SnapshotOffer       -> InstallSnapshot
//   follower  already has what it covers                               -> AppendEntriesReply
//             needs it                             Ready::fetch
//             has fetched all of it                RawNode::Install: true, the log starts after it
//             cannot get it                        SnapshotFailed      -> InstallSnapshotReply
//   leader    learns of success as for entries     AppendEntriesReply
//
// The leader repeats an offer while the follower is alive and has not answered, so a lost message
// or a crash does no harm. The caller resumes its transfer where it stopped.
#include <algorithm>
#include <utility>

#include "src/base/check.h"
#include "src/base/mutation.h"
#include "src/raft/core.h"

namespace cairn::raft {

using tracker::Progress;

// ---- Leader ----

void RawNode::Core::OnSnapshotOffer(const SnapshotOffer& offer) {
  auto* l = std::get_if<Leader>(&role);
  if (l == nullptr) return;
  Progress* p = l->tracker.Find(offer.to);
  const EntryId last = offer.snapshot.last;
  // An offer is useful only if it is newer than what the peer has and our log continues after it.
  if (p == nullptr || p->id == config.id || p->witness || last.index <= p->match ||
      last.index < log.base().index || last.index > log.commit_index()) {
    return;
  }
  CHECK(log.Holds(last), "a snapshot of something else than our log");
  p->BecomeSnapshot();
  p->snapshot_asked = true;
  p->snapshot = offer.snapshot;
  p->sent = std::max(p->sent, last.index);
  SendSnapshotOffer(*p);
}

void RawNode::Core::SendSnapshotOffer(const Progress& p) {
  if (p.snapshot.has_value()) Send(p.id, InstallSnapshot{.snapshot = *p.snapshot});
}

// The transfer failed on either side. Start again with a probe, because the log may be enough by
// now.
void RawNode::Core::SnapshotLost(Progress& p, LogIndex index) {
  if (p.state != ProgressState::kSnapshot || !p.snapshot.has_value()) return;
  if (p.snapshot->last.index == index) p.BecomeProbe(p.match.Next());
}

void RawNode::Core::OnInstallSnapshotReply(const Message& m, const InstallSnapshotReply& r) {
  auto* l = std::get_if<Leader>(&role);
  if (l == nullptr) return;
  Progress* p = Heard(*l, m.from, 0);
  if (p != nullptr && !r.accepted) SnapshotLost(*p, r.index);
}

// ---- Both ----

void RawNode::Core::OnSnapshotFailed(const SnapshotFailed& e) {
  if (fetching.has_value() && fetching->snapshot.last.index == e.index) {
    const NodeId from = fetching->from;
    fetching.reset();
    if (leader() == from) Send(from, InstallSnapshotReply{.index = e.index, .accepted = false});
  }
  if (auto* l = std::get_if<Leader>(&role)) {
    if (Progress* p = l->tracker.Find(e.to)) SnapshotLost(*p, e.index);
  }
}

// ---- Follower ----

void RawNode::Core::OnInstallSnapshot(const Message& m, const InstallSnapshot& s) {
  Follower& f = FollowLeader(m.from);
  const EntryId last = s.snapshot.last;
  // A snapshot holds only committed entries, and the log of every later leader holds those too. If
  // our log holds the snapshot's last entry, it therefore holds all of it. Applying our own entries
  // is then less work than fetching the snapshot.
  if (log.Holds(last)) CommitTo(last.index);
  // Our committed entries are also in the leader's log, and may go further than it knows: we may
  // have fetched an earlier leader's snapshot. We tell the leader. It then sends entries if its log
  // goes back that far, or else offers this snapshot again.
  const LogIndex common = std::min(last.index, log.commit_index());
  const bool news = common > f.verified;
  f.verified = std::max(f.verified, common);
  f.ack_due = true;
  // An offer carries no round. A leader that does not know yet that we were readmitted (rejoin.cc)
  // waits for a round, and sends no entries that would carry one.
  f.ack_round = std::max(f.ack_round, f.heard_round);
  if (news || common == last.index) return;
  // Ignore repeated and older offers. An offer from a new leader counts, because the old leader may
  // be gone.
  if (!fetching.has_value() || m.term > fetching->term ||
      last.index > fetching->snapshot.last.index) {
    fetching = Fetching{.snapshot = s.snapshot, .from = m.from, .term = m.term};
    fetch_due = true;
  }
  Send(m.from, InstallSnapshotReply{.index = fetching->snapshot.last.index, .accepted = true});
}

bool RawNode::Core::Install(const Snapshot& s) {
  if (fetching.has_value() && fetching->snapshot.last.index <= s.last.index) fetching.reset();
  // The state machine never goes back in time, whatever arrived during the transfer.
  if (s.last.index <= log.commit_index() && !MUTATION("snapshot-back-in-time")) return false;
  if (std::holds_alternative<Leader>(role)) return false;  // the leader's log is authoritative
  if (log.Holds(s.last)) {
    CommitTo(s.last.index);
    return false;
  }
  // Figure 13, step 7: discard the entire log, because it does not continue from the snapshot.
  log.Reset(s.last);
  log_reset = s.last;
  writes.Truncated(s.last.index);
  // Promises that depend on the new log must wait for the write that contains it, as with a new
  // term.
  writes.TermOrVoteChanged();
  applying.Clear();
  if (!MUTATION("snapshot-old-membership")) confs.Reset({s.last.index, s.conf});
  if (auto* f = std::get_if<Follower>(&role)) {
    f->verified = s.last.index;  // committed, so it is in every leader's log
    f->ack_due = f->leader != kNobody;
    f->early.Clear();
  }
  return true;
}

}  // namespace cairn::raft
