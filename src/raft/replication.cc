// AppendEntries and Heartbeat, both sides, and commit: paper 5.3 and 5.4.2.
#include <algorithm>
#include <utility>

#include "src/base/check.h"
#include "src/base/mutation.h"
#include "src/raft/core.h"

namespace cairn::raft {

using tracker::Progress;

// ---- Follower ----

void RawNode::Core::OnAppendEntries(const Message& m, AppendEntries& a) {
  Follower& f = FollowLeader(m.from);
  f.behind = a.commit > std::max(f.verified, a.prev.index + a.entries.size());
  if (a.prev.index > log.commit_index() && !log.Holds(a.prev)) {
    if (!MaybeKeepEarly(f, a)) Refuse(m.from, a.prev, a.round);
    return;
  }
  Accept(f, a);
  AcceptEarly(f);
}

// Requires that the log holds a.prev, or a snapshot that covers it.
void RawNode::Core::Accept(Follower& f, AppendEntries& a) {
  const LogIndex last_new = a.prev.index + a.entries.size();
  AcceptEntries(a);
  f.verified = std::max(f.verified, last_new);
  f.ack_round = std::max(f.ack_round, a.round);
  f.ack_due = true;
  if (MUTATION("commit-beyond-verified")) CommitTo(std::min(a.commit, log.last_index()));
  CommitTo(std::min(a.commit, f.verified));
}

// A message that starts after the end of our log is kept if our log is verified up to its end. A
// message without entries is not kept: it asks whether everything before it arrived, and needs an
// answer.
bool RawNode::Core::MaybeKeepEarly(Follower& f, AppendEntries& a) {
  const bool pipelined = f.promised.value > 0 && f.verified == log.last_index();
  if (!pipelined || a.entries.empty() || a.prev.index <= log.last_index()) return false;
  return f.early.MaybeKeep(a, config.max_early_bytes, now);
}

// The log has grown. Accepts the early messages that now connect to it.
void RawNode::Core::AcceptEarly(Follower& f) {
  f.early.TakeConnected(
      now, [this] { return log.last_index(); },
      [&](AppendEntries& a) {
        if (a.prev.index <= log.commit_index() || log.Holds(a.prev)) Accept(f, a);
      });
}

// The entries before the early messages are lost. Every early message now gets the refusal that we
// withheld, because only the leader knows which one it is waiting for.
void RawNode::Core::RefuseOverdue(Follower& f) {
  if (f.leader == kNobody || !f.early.Overdue(now)) return;
  for (const AppendEntries& a : f.early.all()) Refuse(f.leader, a.prev, a.round);
  f.early.Clear();
}

// Requires that the log holds a.prev. Appends new entries and truncates only at a conflict (paper
// 5.3). An old message that ends before our last entry does not shorten the log.
void RawNode::Core::AcceptEntries(AppendEntries& a) {
  const LogIndex commit = log.commit_index();
  if (const std::optional<Term> t = log.TermAt(a.prev.index); t.has_value()) {
    CHECK(*t == a.prev.term, "the leader lacks an entry that is committed here");
  }
  for (size_t i = 0; i < a.entries.spans(); ++i) {
    const EntrySpan& span = a.entries.span(i);
    size_t known = 0;
    for (; known < span.count && span[known].index <= log.last_index(); ++known) {
      const Entry& e = span[known];
      const std::optional<Term> t = log.TermAt(e.index);
      if (!t.has_value() || *t == e.term) continue;  // compacted (so committed), or the same entry
      CHECK(e.index > commit, "the leader contradicts an entry that is committed here");
      CHECK(e.index > std::get<Follower>(role).verified, "the leader contradicts its own log");
      log.TruncateAfter(e.index.Prev());
      confs.TruncateAfter(e.index.Prev());
      if (!MUTATION("truncation-keeps-writes")) writes.Truncated(e.index.Prev());
      break;
    }
    log.Append(span.Sub(known, span.count - known));
    for (; known < span.count; ++known) {
      if (span[known].type == EntryType::kConfChange) ConfAppended(span[known]);
    }
  }
}

// The leader's knowledge of us may be from before our loss, so we use only its commit index.
void RawNode::Core::OnHeartbeatWhileRejoining(const Heartbeat& h) {
  auto& f = std::get<Follower>(role);
  if (!config.witness) CommitTo(std::min(h.commit, f.verified));
  f.ack_due = true;
}

void RawNode::Core::Refuse(NodeId to, EntryId prev, uint64_t round) {
  if (rejoin_nonce != 0) round = 0;
  Promise(to, AppendEntriesReply{.accepted = false,
                                 .match = {},
                                 .rejected = prev.index,
                                 .hint = log.LastAtOrBelow(prev).value_or(log.base()),
                                 .round = round});
}

void RawNode::Core::OnHeartbeat(const Message& m, const Heartbeat& h) {
  Follower& f = FollowLeader(m.from);
  if (rejoin_nonce != 0) return OnHeartbeatWhileRejoining(h);
  // A witness acknowledges only entries of the leader's own term.
  const bool lacks_term = config.witness && h.commit.value > 0 && noted.term < term;
  if (h.commit > LastId().index || lacks_term) {
    promises_lost = true;
    return;
  }
  if (!config.witness) CommitTo(h.commit);
  if (std::min(h.everywhere, log.commit_index()) > everywhere) {
    // After our commit index, our log may differ from the leader's.
    everywhere = std::min(h.everywhere, log.commit_index());
    EvictCache();
  }
  if (h.round == 0) return;
  f.heard_round = std::max(f.heard_round, h.round);
  Promise(m.from, HeartbeatReply{.round = h.round, .promise = config.vote_promise});
}

// ---- Leader: proposals and answers ----

Result<EntryId> RawNode::Core::Propose(SharedBytes data) {
  auto* l = std::get_if<Leader>(&role);
  if (l == nullptr) return Status(StatusCode::kFailedPrecondition, "not the leader");
  if (l->transfer.has_value())
    return Status(StatusCode::kFailedPrecondition, "leadership is being handed over");
  const size_t bytes = data.size() + kEntryOverhead;
  if (l->uncommitted_bytes > 0 && l->uncommitted_bytes + bytes > config.max_uncommitted_bytes) {
    return Status(StatusCode::kResourceExhausted, "too much is proposed and not yet committed");
  }
  AppendOwn(*l, EntryType::kNormal, std::move(data));
  return log.last();
}

void RawNode::Core::AppendOwn(Leader& l, EntryType type, SharedBytes data) {
  Entry e{.term = term, .index = log.last_index().Next(), .type = type, .data = std::move(data)};
  l.uncommitted_bytes += EntryBytes(e);
  log.Append(std::move(e));
  if (MUTATION("leader-vote-early")) l.tracker.Find(config.id)->MaybeUpdateMatch(log.last_index());
}

// Records that `from` is alive. Returns null, and counts the message as ignored, if it cannot be
// genuine.
Progress* RawNode::Core::Heard(Leader& l, NodeId from, uint64_t round) {
  Progress* p = l.tracker.Find(from);
  if (p == nullptr || round > l.round) {
    ++ignored_messages;
    return nullptr;
  }
  p->last_heard = now;
  if (round > p->round_acked) {
    p->round_acked = round;
    ConfirmReads(l);
  }
  return p;
}

void RawNode::Core::OnAppendEntriesReply(const Message& m, const AppendEntriesReply& r) {
  auto* l = std::get_if<Leader>(&role);
  if (l == nullptr) return;
  Progress* p = Heard(*l, m.from, r.round);
  if (p == nullptr) return;
  if (!r.accepted) return OnRefused(*p, r);
  if (p->rejoin_nonce != 0) {
    // Ignore acknowledgements from before the loss. Also ignore those with less than its rejoin
    // requests reported, because a rejoin request is not a promise.
    if (r.round < p->rejoin_round || r.match < p->match) return;
    p->rejoin_nonce = 0;
    MaybeAdvanceCommit(*l);
    l = std::get_if<Leader>(&role);
    if (l == nullptr) return;
    p = l->tracker.Find(m.from);
    if (p == nullptr) return;
  }
  OnMatch(*l, *p, r.match);
}

void RawNode::Core::OnMatch(Leader& l, Progress& p, LogIndex match) {
  if (match > p.sent) {  // it cannot have entries that were never sent
    ++ignored_messages;
    return;
  }
  const bool news = p.MaybeUpdateMatch(match);
  if (p.state != ProgressState::kReplicate && match == p.match) {
    if (p.match >= log.base().index) {
      p.BecomeReplicate();
    } else if (p.snapshot.has_value() && p.match >= p.snapshot->last.index) {
      // The snapshot is installed, but the log was compacted past it, so another one is needed.
      p.BecomeSnapshot();
    } else if (news) {
      // The member reported what it has, and our log does not go back that far.
      SendSnapshotOffer(p);
    }
  }
  if (news) {
    p.UpdateCaughtUp(log.last_index(), now, config.election_ticks);
    if (l.transfer.has_value() && l.transfer->to == p.id) TellSuccessor(l);
    UpdateEverywhere(l);
    MaybeAdvanceCommit(l);
  }
}

// The refusal does not belong to a message in flight, so it says nothing.
bool RawNode::Core::IsStaleRefusal(const Progress& p, const AppendEntriesReply& r) {
  if (p.state == ProgressState::kProbe && r.rejected != p.next.Prev()) return true;
  return r.rejected <= p.match || r.rejected >= p.next;
}

// The refusal tells us where to look next.
void RawNode::Core::OnRefused(Progress& p, const AppendEntriesReply& r) {
  if (p.witness || p.state == ProgressState::kSnapshot || IsStaleRefusal(p, r)) return;
  // The last entry of ours that its log may also hold: not after its hint, and not of a later term.
  // This skips whole terms that either side lacks.
  const std::optional<EntryId> at =
      log.LastAtOrBelow({r.hint.term, std::min(r.hint.index, r.rejected.Prev())});
  if (MUTATION("match-from-hint") && at.has_value()) {
    p.sent = std::max(p.sent, at->index);
    p.MaybeUpdateMatch(at->index);
  }
  if (!at.has_value() && p.match < log.base().index) {
    p.BecomeSnapshot();
  } else {
    p.BecomeProbe(at.value_or(EntryId()).index.Next());
  }
}

void RawNode::Core::OnHeartbeatReply(const Message& m, const HeartbeatReply& r) {
  auto* l = std::get_if<Leader>(&role);
  if (l == nullptr) return;
  Progress* p = Heard(*l, m.from, r.round);
  if (p != nullptr) CountPromise(*l, *p, r);
  if (p != nullptr && MUTATION("match-by-heartbeat") && p->MaybeUpdateMatch(p->sent)) {
    return MaybeAdvanceCommit(*l);
  }
  if (p != nullptr) SendAgain(*p);
}

// The member is alive but made no progress since the last heartbeat, so the messages in flight may
// be lost.
void RawNode::Core::SendAgain(Progress& p) {
  if (!std::exchange(p.stalled, false)) return;
  if (p.state == ProgressState::kSnapshot) return SendSnapshotOffer(p);
  p.probe_sent = false;
  p.verify = true;
}

// Paper 5.4.2: counting replicas only commits entries of the current term. Earlier entries are
// committed along with them.
void RawNode::Core::MaybeAdvanceCommit(Leader& l) {
  const LogIndex before = log.commit_index();
  const LogIndex index = confs.WithItsUndoing(l.tracker.CommittedIndex());
  if (index <= before || (index < l.term_start && !MUTATION("old-term-commit"))) return;
  l.uncommitted_bytes -= log.BytesOf(std::max(before, l.term_start.Prev()), index);
  CommitTo(index);
  if (before < l.term_start) ConfirmReads(l);
  FinishConfChange(l);
}

// Entries that wait to be applied are limited too. If the state machine is damaged or its disk is
// slow, the node still accepts entries but does not hold them all in memory.
void RawNode::Core::EvictCache() {
  log.Evict(everywhere, config.max_cache_bytes, config.max_committed_bytes);
}

void RawNode::Core::UpdateEverywhere(const Leader& l) {
  const LogIndex least = l.tracker.Everywhere();
  if (least <= everywhere) return;
  everywhere = least;
  EvictCache();
}

// ---- Leader: sending ----

bool RawNode::Core::WantsAppend(const Progress& p) const {
  if (p.id == config.id || p.witness || p.state == ProgressState::kSnapshot) return false;
  if (p.state == ProgressState::kProbe) return !p.probe_sent;
  if (p.verify) return true;
  if (p.next > log.last_index() || p.inflights.Full()) return false;
  return p.next >= log.cache_first() || !p.fetched.empty() || p.read_id == 0;
}

// The member needs a snapshot that the caller was not asked for yet. Leaving nodes get none.
bool RawNode::Core::WantsSnapshot(const Progress& p) const {
  return p.state == ProgressState::kSnapshot && !p.snapshot_asked && !p.leaving &&
         p.id != config.id;
}

void RawNode::Core::SendAppends(Leader& l, Progress& p) {
  while (WantsAppend(p)) {
    const std::optional<Term> prev_term = log.TermAt(p.next.Prev());
    if (!prev_term.has_value()) return p.BecomeSnapshot();
    AppendEntries a{.prev = {*prev_term, p.next.Prev()},
                    .entries = {},
                    .commit = log.commit_index(),
                    .round = l.round};
    size_t bytes = 0;
    if (!p.fetched.empty() && p.fetched.front().index == p.next) {
      bytes = EntryBytes(p.fetched);
      a.entries = std::exchange(p.fetched, {});
    } else if (p.state == ProgressState::kProbe && p.verify) {
      // Repeat the probe without its entries.
    } else if (p.next >= log.cache_first() && !p.inflights.Full()) {
      a.entries = log.Share(p.next, log.last_index(), config.max_append_bytes, &bytes);
    } else if (p.state == ProgressState::kReplicate && !p.verify) {
      RequestLogRead(p);
      return;
    }
    p.verify = false;
    const LogIndex last = a.prev.index + a.entries.size();
    p.sent = std::max(p.sent, last);
    p.commit_sent = std::max(p.commit_sent, std::min(a.commit, last));
    if (p.state == ProgressState::kProbe) {
      p.probe_sent = true;
    } else if (!a.entries.empty()) {
      p.next = last.Next();
      p.inflights.Add(last, bytes);
    }
    Send(p.id, std::move(a));
  }
}

void RawNode::Core::RequestLogRead(Progress& p) {
  p.fetched.clear();
  p.read_id = ++last_log_read_id;
  p.read_first = p.next;
  log_reads.push_back({p.read_id, p.next, log.cache_first().Prev(), config.max_append_bytes});
}

void RawNode::Core::SendHeartbeat(Progress& p, uint64_t round) {
  const LogIndex commit = std::min(log.commit_index(), p.match);
  p.commit_sent = std::max(p.commit_sent, commit);
  Send(p.id, Heartbeat{.commit = commit, .everywhere = everywhere, .round = round});
}

bool RawNode::Core::OwesCommit(const Progress& p) const {
  return p.id != config.id && !p.witness && std::min(log.commit_index(), p.match) > p.commit_sent;
}

bool RawNode::Core::LeaderHasMessages(const Leader& l) const {
  if (l.heartbeat_due || l.round_due || (!l.reads.empty() && l.reads.back().round > l.round))
    return true;
  for (const Progress& p : l.tracker.all()) {
    if (WantsAppend(p) || OwesCommit(p) || WantsSnapshot(p) || WantsNote(l, p)) return true;
  }
  return false;
}

// Runs as late as possible. Everything proposed, read and acknowledged in one turn then goes to
// each peer in one message.
void RawNode::Core::MakeLeaderMessages(Leader& l) {
  const bool new_round = l.round_due || (!l.reads.empty() && l.reads.back().round > l.round);
  l.round_due = false;
  if (new_round) {
    ++l.round;
    if (leases()) l.lease.RoundBegun(l.round, clock);
    if (Progress* self = l.tracker.Find(config.id)) {
      self->round_acked = l.round;
      // We serve no reads after we stop leading, so our own promise is trivially kept.
      self->round_promised = l.round;
    }
  }
  for (Progress& p : l.tracker.all()) {
    if (p.id == config.id) continue;
    if (new_round || l.heartbeat_due) SendHeartbeat(p, l.round);
    SendAppends(l, p);
    if (WantsNote(l, p)) SendNote(l, p, IndexForWitnesses(l));
    if (OwesCommit(p)) SendHeartbeat(p, 0);
    if (WantsSnapshot(p)) {
      p.snapshot_asked = true;
      snapshot_requests.push_back(p.id);
    }
  }
  l.heartbeat_due = false;
  if (new_round) {  // with a single voter, the round is already confirmed
    ConfirmReads(l);
    ExtendLease(l);
  }
}

void RawNode::Core::Compact(LogIndex upto) {
  log.Compact(upto);
  std::erase_if(log_reads, [&](const LogRead& r) { return r.first <= upto; });
  if (auto* l = std::get_if<Leader>(&role)) {
    for (Progress& p : l->tracker.all()) {
      // The entries being read for this member are gone from the disk, so no result will arrive.
      if (p.read_id != 0 && p.read_first <= upto) p.read_id = 0;
      if (p.id != config.id && !p.witness && p.next <= upto && p.state != ProgressState::kSnapshot)
        p.BecomeSnapshot();
    }
  }
}

}  // namespace cairn::raft
