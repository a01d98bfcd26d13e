// Inputs: validation, terms, dispatch.
#include <algorithm>
#include <type_traits>
#include <utility>

#include "src/base/check.h"
#include "src/raft/conf_change/conf_change.h"
#include "src/raft/core.h"

namespace cairn::raft {
namespace {

template <class... Fs>
struct Overloaded : Fs... {
  using Fs::operator()...;
};
template <class... Fs>
Overloaded(Fs...) -> Overloaded<Fs...>;

// No correct node sends terms or indexes above this. Below it, none of our sums overflow.
constexpr uint64_t kAbsurd = uint64_t{1} << 62;

bool ValidId(EntryId id) {
  return id.index.value < kAbsurd && (id.index.value == 0) == (id.term.value == 0);
}

bool Valid(const Message& m, const AppendEntries& a) {
  if (!ValidId(a.prev) || a.commit.value >= kAbsurd) return false;
  if (a.note) return a.prev.term == m.term && a.entries.empty();
  EntryId before = a.prev;
  for (const Entry& e : a.entries) {
    if (e.index != before.index.Next() || e.term < before.term || e.term.value == 0) return false;
    if (e.type == EntryType::kConfChange && !conf_change::Decode(e.data).ok()) return false;
    before = e.id();
  }
  return before.term <= m.term;
}

bool Valid(const Message& m, const AppendEntriesReply& r) {
  if (r.accepted) return r.match.value < kAbsurd;
  return r.rejected.value > 0 && r.rejected.value < kAbsurd && ValidId(r.hint) &&
         r.hint.index <= r.rejected && r.hint.term <= m.term;
}

// The last entry of a candidate is always older than the term that it campaigns for.
bool Valid(const Message& m, const RequestVote& r) {
  return ValidId(r.last) && r.last.term < m.term;
}
bool Valid(const Message& m, const RequestPreVote& r) {
  return ValidId(r.last) && r.last.term < m.term;
}

bool Valid(const Message& m, const InstallSnapshot& s) {
  const EntryId last = s.snapshot.last;
  return ValidId(last) && last.index.value > 0 && last.term <= m.term &&
         conf_change::IsValid(s.snapshot.conf);
}

bool Valid(const Message&, const Heartbeat& h) {
  return h.commit.value < kAbsurd && h.everywhere.value < kAbsurd;
}

bool Valid(const Message&, const RejoinRequest& p) { return p.match.value < kAbsurd; }
bool Valid(const Message&, const Readmission& r) {
  return r.index.value > 0 && r.index.value < kAbsurd;
}

template <class Body>
bool Valid(const Message&, const Body&) {
  return true;
}

}  // namespace

void RawNode::Core::Step(Event& event) {
  std::visit(Overloaded{
                 [this](Message& m) { OnMessage(m); },
                 [this](Tick) { OnTick(); },
                 [this](const Appended& e) { OnAppended(e); },
                 [this](const Applied& e) { OnApplied(e); },
                 [this](const ReadRequest& r) { OnReadRequest(r); },
                 [this](Campaign) { OnCampaign(); },
                 [this](LogReadDone& e) { OnLogReadDone(std::move(e)); },
                 [this](const TransferLeadership& t) { OnTransferLeadership(t); },
                 [this](const DiskStalled& e) { OnDiskStalled(e); },
                 [this](const Restriction& r) { OnRestriction(r); },
                 [this](const SnapshotOffer& e) { OnSnapshotOffer(e); },
                 [this](const SnapshotFailed& e) { OnSnapshotFailed(e); },
                 [this](const Clock& c) { OnClock(c); },
                 [this](const PeerLost& e) { OnPeerLost(e); },
             },
             event);
}

bool RawNode::Core::Admissible(const Message& m) const {
  if (m.to != config.id || m.from == config.id || !FitsThisNode(m.body)) return false;
  if (m.term.value == 0 || m.term.value >= kAbsurd) return false;
  // Accept requests from any node, member or not (4.1). We may need an unknown leader to learn that
  // it is a member, and a candidate may need our vote. The configuration only decides whose
  // *answers* count.
  return std::visit([&](const auto& body) { return Valid(m, body); }, m.body);
}

void RawNode::Core::OnMessage(Message& m) {
  if (!Admissible(m)) {
    ++ignored_messages;
    return;
  }
  if (m.from == lost_leader) lost_leader = kNobody;
  // Pre-votes concern a term that has not started, so they never change our own term.
  if (const auto* r = std::get_if<RequestPreVote>(&m.body)) return OnRequestPreVote(m, *r);
  if (const auto* r = std::get_if<RequestPreVoteReply>(&m.body))
    return OnRequestPreVoteReply(m, *r);

  // Under a lease our vote stays promised, whatever higher terms we have seen since.
  const auto* asks_vote = std::get_if<RequestVote>(&m.body);
  if (asks_vote != nullptr && !asks_vote->by_transfer && VoteIsPromised()) return;

  if (m.term < term) return OnStaleTerm(m);
  if (m.term > term) {
    // Dissertation 4.2.3 and 6.2: a candidate cannot replace a leader that we still hear from. If
    // the candidate keeps its higher term, the leader learns of it from the reply to its next
    // heartbeat.
    if (asks_vote != nullptr && !asks_vote->by_transfer && config.check_quorum &&
        HeardFromLeader()) {
      return;
    }
    BecomeFollower(m.term, kNobody);
  }
  std::visit(Overloaded{
                 [](const RequestPreVote&) {},       // handled above
                 [](const RequestPreVoteReply&) {},  // handled above
                 [&](const RequestVote& r) { OnRequestVote(m, r); },
                 [&](const RequestVoteReply& r) { OnRequestVoteReply(m, r); },
                 [&](AppendEntries& a) { a.note ? OnNote(m, a) : OnAppendEntries(m, a); },
                 [&](const AppendEntriesReply& r) { OnAppendEntriesReply(m, r); },
                 [&](const Heartbeat& h) { OnHeartbeat(m, h); },
                 [&](const HeartbeatReply& r) { OnHeartbeatReply(m, r); },
                 [&](const ReadIndex& r) { OnReadIndex(m, r); },
                 [&](const ReadIndexReply& r) { OnReadIndexReply(m, r); },
                 [&](const TimeoutNow&) { OnTimeoutNow(m); },
                 [&](const InstallSnapshot& s) { OnInstallSnapshot(m, s); },
                 [&](const InstallSnapshotReply& r) { OnInstallSnapshotReply(m, r); },
                 [&](const RejoinRequest& p) { OnRejoinRequest(m, p); },
                 [&](const Readmission& r) { OnReadmission(m, r); },
             },
             m.body);
}

// Figure 2: "reply false if term < currentTerm". We ignore a leader or candidate of a lower term,
// and without this reply it would never learn why. A node that comes back with a higher term could
// then stay locked out forever. Replies of older terms need no answer.
void RawNode::Core::OnStaleTerm(const Message& m) {
  if (std::holds_alternative<RequestVote>(m.body)) {
    Promise(m.from, RequestVoteReply{.granted = false});
  } else if (std::holds_alternative<AppendEntries>(m.body) ||
             std::holds_alternative<Heartbeat>(m.body) ||
             std::holds_alternative<InstallSnapshot>(m.body)) {
    Promise(m.from, HeartbeatReply{.round = 0});
  }
}

void RawNode::Core::OnAppended(const Appended& e) {
  const std::optional<LogIndex> stable = writes.Complete(e.id, e.term);
  if (!stable.has_value()) return;
  log.StableTo(*stable);
  EvictCache();
  MaybeReadmit();
  if (auto* l = std::get_if<Leader>(&role)) {
    CountOwnDisk(*l);
  } else if (auto* c = std::get_if<Candidate>(&role);
             c != nullptr && writes.term_and_vote_durable()) {
    c->ballot.Record(config.id, true);
    CountVotes();
  }
}

// The leader's own disk counts as one vote. May end our leadership, so do not use `l` afterwards.
void RawNode::Core::CountOwnDisk(Leader& l) {
  tracker::Progress* self = l.tracker.Find(config.id);
  if (self == nullptr || !self->MaybeUpdateMatch(Acknowledgeable(log.stable_index()))) return;
  UpdateEverywhere(l);
  MaybeAdvanceCommit(l);
}

void RawNode::Core::OnApplied(const Applied& e) {
  if (e.index <= log.applied_index()) return;
  log.AppliedTo(e.index);
  applying.AppliedTo(e.index);
  EvictCache();
}

void RawNode::Core::OnLogReadDone(LogReadDone e) {
  if (e.id == 0 || e.entries.empty()) return;
  Entries entries(std::move(e.entries));
  if (applying.AwaitsRead(e.id)) {
    CheckRead(entries);
    return applying.ReadDone(log, std::move(entries));
  }
  auto* l = std::get_if<Leader>(&role);
  if (l == nullptr) return;
  for (tracker::Progress& p : l->tracker.all()) {
    if (p.read_id != e.id) continue;
    p.read_id = 0;
    if (p.state != ProgressState::kReplicate || p.next != entries.front().index) return;
    CheckRead(entries);
    p.fetched = std::move(entries);
    return;
  }
}

// Entries that are being read cannot be truncated meanwhile: they are committed, or they are our
// own as a leader. So the result must match what this log holds.
void RawNode::Core::CheckRead(const Entries& entries) const {
  LogIndex index = entries.front().index;
  for (const Entry& e : entries) {
    CHECK_EQ(e.index, index);
    CHECK(log.Holds(e.id()), "the log on disk holds another entry than it said");
    index = index.Next();
  }
}

}  // namespace cairn::raft
