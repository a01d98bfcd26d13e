// Witnesses: voters without data (docs/operating/witness.md).
//
// An id stands for the whole log up to its entry (log matching), and a vote compares nothing else.
// So a witness keeps only the last id, and Raft's proof holds as if it had that log. A leader names
// only entries of its own term, because no others are committed by counting (paper 5.4.2). A
// follower's log would give way to such an entry, so there is nothing to probe or refuse.
//
//   Rule 1  A witness never leads (Promotable), nor is it handed leadership (transfer.cc). So every
//           leader has the data of all committed entries. Safety needs this rule alone.
//   Rule 2  It hears of an entry only once the leader's disk holds it. Otherwise it could refuse
//           its vote to that leader after a restart, and to everybody else.
//   Rule 3  It hears of an entry only once all other voters with data hold it or are left out
//           (tracker/pace.h). Otherwise the death of the leader alone could stop the group.
#include <algorithm>

#include "src/base/mutation.h"
#include "src/raft/core.h"

namespace cairn::raft {

using tracker::Progress;

// ---- Leader ----

// Runs at each tick.
void RawNode::Core::MeasurePaces(Leader& l) {
  const uint64_t timeout = config.witness_after_ticks;
  const bool may_stand_in = timeout > 0 && !conf().witnesses.empty();
  for (Progress& p : l.tracker.all()) {
    if (!may_stand_in || p.witness || p.id == config.id || !confs.voters().contains(p.id)) {
      p.pace = tracker::Pace(p.match, now);
      continue;
    }
    p.pace.Measure(p.match, log.stable_index(), now, timeout);
    if (now - p.last_heard >= timeout + config.heartbeat_ticks) p.pace.LeaveOut();
  }
  if (!conf().witnesses.empty() && DataCopies() == 1) ++one_copy_ticks;
}

// The entry that witnesses should note now, or 0. They hear of an entry only if that commits it. So
// they write nothing while the voters with data are a majority by themselves.
LogIndex RawNode::Core::IndexForWitnesses(const Leader& l) const {
  LogIndex index = Acknowledgeable(log.stable_index());  // rule 2
  for (const Progress& p : l.tracker.all()) {
    const bool awaited =
        !p.witness && p.id != config.id && confs.voters().contains(p.id) && !p.pace.left_out();
    if (awaited && !MUTATION("witness-before-copies")) index = std::min(index, p.match);  // rule 3
  }
  if (MUTATION("witness-before-disk") && index == log.stable_index() && DataCopies() == 1) {
    return log.last_index();
  }
  if (index <= log.commit_index()) return {};
  index = confs.WithItsUndoing(std::min(index, l.tracker.CommittedIfNoted(index)));
  return index > log.commit_index() && index >= l.term_start ? index : LogIndex();
}

bool RawNode::Core::WantsNote(const Leader& l, const Progress& p) const {
  if (!p.witness || p.rejoin_nonce != 0 || !confs.voters().contains(p.id)) return false;
  return IndexForWitnesses(l) > (p.verify ? p.match : p.sent);
}

void RawNode::Core::SendNote(const Leader& l, Progress& p, LogIndex index) {
  CHECK_GE(index, l.term_start);
  p.verify = false;
  p.sent = std::max(p.sent, index);
  Send(p.id, AppendEntries{.prev = {term, index},
                           .entries = {},
                           .commit = {},
                           .round = l.round,
                           .note = true,
                           .readmits = p.rejoin_nonce});
}

uint32_t RawNode::Core::DataCopies() const {
  const auto* l = std::get_if<Leader>(&role);
  if (l == nullptr) {
    const auto* f = std::get_if<Follower>(&role);
    const bool led = f != nullptr && f->leader != kNobody;
    const bool behind = led && (f->behind || fetching.has_value());
    const bool own = !config.witness && confs.voters().contains(config.id) && !behind;
    return (led ? 1u : 0u) + (own ? 1u : 0u);
  }
  LogIndex witnessed;
  for (const Progress& p : l->tracker.all()) {
    if (p.witness) witnessed = std::max(witnessed, p.match);
  }
  return static_cast<uint32_t>(std::ranges::count_if(l->tracker.all(), [&](const Progress& p) {
    if (p.witness || !confs.voters().contains(p.id)) return false;
    return p.id == config.id || (!p.pace.left_out() && p.match >= witnessed &&
                                 now - p.last_heard < config.election_ticks);
  }));
}

// ---- Witness ----

// A leader may not know yet that this node is a witness, or be wrong about it. No answer may then
// make it believe in data that is not there.
bool RawNode::Core::FitsThisNode(const MessageBody& body) const {
  if (const auto* a = std::get_if<AppendEntries>(&body)) return a->note == config.witness;
  return !config.witness || (!std::holds_alternative<InstallSnapshot>(body) &&
                             !std::holds_alternative<Readmission>(body));
}

// A rejoining witness notes nothing but its readmission, which thereby becomes a single write.
void RawNode::Core::OnNote(const Message& m, const AppendEntries& a) {
  Follower& f = FollowLeader(m.from);
  if (rejoin_nonce != 0 && a.readmits != rejoin_nonce) return;
  if (a.prev > noted) {
    noted = a.prev;
    if (!MUTATION("witness-forgets")) log_reset = noted;
    writes.TermOrVoteChanged();  // answers wait for this write
  }
  f.verified = std::max(f.verified, a.prev.index);
  f.ack_round = std::max(f.ack_round, a.round);
  f.ack_due = true;
  if (rejoin_nonce == 0) return;
  f.readmitted_at = a.prev.index;
  MaybeReadmit();
}

}  // namespace cairn::raft
