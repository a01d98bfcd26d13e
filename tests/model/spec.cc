#include "tests/model/spec.h"

#include <algorithm>
#include <optional>
#include <utility>

#include "src/base/check.h"
#include "src/base/wire.h"
#include "src/raft/tracker/tracker.h"

namespace cairn::raft::model {
namespace {

EntryId LastOf(const std::vector<Term>& log) {
  return {log.empty() ? Term() : log.back(), LogIndex(log.size())};
}

bool IsPrefix(const std::vector<Term>& a, const std::vector<Term>& of) {
  return a.size() <= of.size() && std::equal(a.begin(), a.end(), of.begin());
}

size_t CommonPrefix(const std::vector<Term>& a, const std::vector<Term>& b) {
  const size_t least = std::min(a.size(), b.size());
  size_t n = 0;
  while (n < least && a[n] == b[n]) ++n;
  return n;
}

bool Quorum(const ConfState& conf, const auto& agrees) {
  const auto vote = [&](NodeId id) { return std::optional<bool>(agrees(id)); };
  return tracker::Voters(conf).Result(vote) == quorum::VoteResult::kWon;
}

}  // namespace

Spec::Election* Spec::FindElection(Term term, NodeId candidate) {
  const auto at = std::ranges::find_if(
      elections_, [&](const Election& e) { return e.term == term && e.candidate == candidate; });
  return at == elections_.end() ? nullptr : &*at;
}

Spec::Reign* Spec::FindReign(Term term) {
  const auto at = std::ranges::find(reigns_, term, &Reign::term);
  return at == reigns_.end() ? nullptr : &*at;
}

void Spec::Stepped(NodeId id, const AbstractNode& before, const AbstractNode& after,
                   const std::vector<const AbstractNode*>& all, bool conf_asked_for) {
  CheckTermAndVote(id, before, after);
  CheckElection(id, before, after);
  CheckLog(before, after);
  CheckCommit(before, after, all, conf_asked_for ? after.conf : before.conf);
  if (after.witness) CheckWitness(before, after, all);
}

// A witness refuses its vote to a log that is older than its own. So rules 2 and 3 say who could
// still get that vote after a power cut.
void Spec::CheckWitness(const AbstractNode& before, const AbstractNode& after,
                        const std::vector<const AbstractNode*>& all) {
  CHECK(!after.leads, "rule 1: a witness leads");
  if (after.log == before.log) return;
  size_t copies = 0, electable = 0;
  for (const AbstractNode* node : all) {
    if (node->witness) continue;
    ++copies;
    electable += LastOf(node->durable_log) >= LastOf(after.log);
  }
  CHECK(electable > 0, "rule 2: a witness knows of an entry that no disk holds");
  CHECK(electable == copies || FindReign(after.term)->impatient,
        "rule 3: a witness knows of an entry that a living voter lacks");
}

std::vector<Term> Spec::LogUpTo(EntryId last) const {
  if (last == EntryId()) return {};
  const auto reign = std::ranges::find(reigns_, last.term, &Reign::term);
  CHECK(reign != reigns_.end() && last.index.value <= reign->log.size());
  std::vector<Term> log = reign->log;
  log.resize(last.index.value);
  CHECK(LastOf(log) == last, "an id that no entry has");
  return log;
}

// "Set currentTerm"; "votedFor"; "reply false"; "If votedFor is null or candidateId, and
// candidate's log is at least as up-to-date as receiver's log, grant vote".
void Spec::CheckTermAndVote(NodeId id, const AbstractNode& before, const AbstractNode& after) {
  CHECK_GE(after.term, before.term);
  const bool same_term = after.term == before.term;
  if (same_term && before.vote != kNobody) CHECK_EQ(after.vote, before.vote);
  const bool voted = after.vote != kNobody && !(same_term && before.vote == after.vote);
  if (voted && after.vote == id) {
    CHECK(!same_term, "a candidate begins a term of its own");
    if (Election* again = FindElection(after.term, id); again != nullptr) {
      // The node has forgotten its first campaign in a crash, so no other node can have heard of
      // it.
      CHECK(again->voters.empty());
      again->last = LastOf(before.log);
    } else {
      elections_.push_back({after.term, id, LastOf(before.log), {}});
    }
    std::ranges::sort(elections_, {}, [](const Election& e) {
      // Sorted, because the order of events is not part of the state.
      return std::pair(e.term, e.candidate);
    });
  } else if (voted) {
    const Election* e = FindElection(after.term, after.vote);
    CHECK(e != nullptr, "a vote for who does not ask for it");
    CHECK(e->last >= LastOf(before.log), "a vote for an older log");
  }
  if (after.durable_vote == kNobody) return;
  Election* e = FindElection(after.durable_term, after.durable_vote);
  CHECK(e != nullptr);
  const auto at = std::ranges::lower_bound(e->voters, id);
  if (at == e->voters.end() || *at != id) e->voters.insert(at, id);
}

// "If votes received from majority of servers: become leader." Only durable votes count.
void Spec::CheckElection(NodeId id, const AbstractNode& before, const AbstractNode& after) {
  if (!after.leads || (before.leads && before.term == after.term)) return;
  CHECK(FindReign(after.term) == nullptr, "two leaders in one term");
  const Election* e = FindElection(after.term, id);
  CHECK(e != nullptr);
  CHECK(Quorum(after.conf, [&](NodeId v) { return std::ranges::binary_search(e->voters, v); }),
        "a leader without a majority of durable votes");
  // Leader completeness: a leader has everything that was committed in earlier terms. (A leader of
  // an old term may also appear late.)
  for (size_t i = 0; i < committed_.size() && committed_in_[i] < after.term; ++i) {
    CHECK(i < before.log.size() && before.log[i] == committed_[i],
          "a leader without a committed entry");
  }
  reigns_.push_back({after.term, id, before.log, {}});
  std::ranges::sort(reigns_, {}, &Reign::term);
}

// Leaders only append, and only entries of their own term. A follower takes a prefix of the log of
// its term's leader, and never removes committed entries.
void Spec::CheckLog(const AbstractNode& before, const AbstractNode& after) {
  if (after.leads || (before.leads && before.term == after.term)) {
    CHECK(IsPrefix(before.log, after.log), "a leader gives up entries");
    for (size_t i = before.log.size(); i < after.log.size(); ++i) {
      CHECK_EQ(after.log[i], after.term);
    }
    FindReign(after.term)->log = after.log;
    return;
  }
  if (after.log == before.log) return;
  const Reign* r = FindReign(after.term);
  CHECK(r != nullptr, "entries of who does not lead");
  CHECK(IsPrefix(after.log, r->log), "entries that the leader does not have");
  CHECK_GE(CommonPrefix(before.log, after.log), before.commit.value);
  CHECK_GT(after.log.size(),
           CommonPrefix(before.log, after.log));  // "if conflict: delete", and in no other case
}

// Leaders: "if there exists an N such that N > commitIndex, a majority of matchIndex[i] >= N, and
// log[N].term == currentTerm". Followers commit only what a leader has committed and they hold.
void Spec::CheckCommit(const AbstractNode& before, const AbstractNode& after,
                       const std::vector<const AbstractNode*>& all, const ConfState& conf) {
  CHECK_GE(after.commit, before.commit);
  CHECK_LE(after.commit.value, after.log.size());
  const std::vector<Term> commits(
      after.log.begin(), after.log.begin() + static_cast<std::ptrdiff_t>(after.commit.value));
  // A leader that is removed commits its removal before it steps down.
  const bool led = before.leads && before.term == after.term;
  if (after.commit > before.commit && (after.leads || led)) {
    Reign* r = FindReign(after.term);
    CHECK_EQ(after.log[after.commit.value - 1], after.term);  // figure 8
    CHECK(
        Quorum(conf, [&](NodeId id) { return IsPrefix(commits, all[id.value - 1]->durable_log); }),
        "committed, but not durable on a majority");
    r->commit = after.commit;
    CHECK(IsPrefix(committed_, commits) || IsPrefix(commits, committed_));
    if (commits.size() > committed_.size()) committed_ = commits;
    committed_in_.resize(committed_.size(), after.term);
  }
  CHECK(IsPrefix(commits, committed_), "another entry than the one that is committed");
}

// A restarted node has exactly its durable state. (The explorer tries which of the pending writes
// have reached the disk.)
void Spec::Restarted(const AbstractNode& before, const AbstractNode& after) const {
  CHECK(!after.leads);
  CHECK_GE(after.term, before.durable_term);
  CHECK_EQ(after.term, after.durable_term);
  CHECK_EQ(after.vote, after.durable_vote);
  CHECK(after.log == after.durable_log);
  const std::vector<Term> commits(
      after.log.begin(), after.log.begin() + static_cast<std::ptrdiff_t>(after.commit.value));
  CHECK(IsPrefix(commits, committed_));
}

void Spec::AppendTo(std::string* fingerprint) const {
  WireWriter w(fingerprint);
  for (const Election& e : elections_) {
    w.Varint(e.term.value);
    w.Varint(e.candidate.value);
    w.Varint(e.last.index.value);
    for (const NodeId id : e.voters) w.Varint(id.value);
    w.U8(0);
  }
  for (const Reign& r : reigns_) {
    w.Varint(r.term.value);
    for (const Term t : r.log) w.Varint(t.value);
    w.Varint(r.commit.value);
    w.U8(r.impatient);
  }
  w.U8(0);
  for (const Term t : committed_) w.Varint(t.value);
  for (const Term t : committed_in_) w.Varint(t.value);
}

}  // namespace cairn::raft::model
