// The checkers of figure 3, each with a good and a bad history.
#include <gtest/gtest.h>

#include "sim/checkers/committed_log.h"
#include "sim/checkers/configurations.h"
#include "sim/checkers/election_safety.h"
#include "sim/checkers/impaired.h"
#include "sim/checkers/leader_append_only.h"
#include "sim/checkers/leader_commit.h"
#include "sim/checkers/leader_knowledge.h"
#include "sim/checkers/log_matching.h"
#include "sim/checkers/promises.h"
#include "sim/checkers/replica_hashes.h"

namespace cairn::sim::log_checkers_test {
namespace {

using Log = std::vector<LogEntry>;

// A log whose entries have these terms. Their contents follow from term and index.
Log Of(std::initializer_list<uint64_t> terms) {
  Log log;
  for (const uint64_t t : terms) {
    const raft::EntryId id{Term(t), LogIndex(log.size() + 1)};
    log.push_back({id, t * 1000 + log.size()});
  }
  return log;
}

struct Shown {
  size_t node = 0;
  uint64_t term = 1;
  raft::Role role = raft::Role::kFollower;
  uint64_t commit = 0;
  uint64_t changed_from = 1;
  uint64_t life = 1;
  bool restarted = false;
  raft::EntryId applied = {};
};

NodeView View(const Log& log, const Shown& s) {
  NodeView v;
  v.node = s.node;
  v.life = s.life;
  v.restarted = s.restarted;
  v.term = Term(s.term);
  v.role = s.role;
  v.commit = LogIndex(s.commit);
  v.applied = s.applied;
  v.changed_from = LogIndex(s.changed_from);
  v.log = &log;
  return v;
}

constexpr raft::Role kLeader = raft::Role::kLeader;

TEST(ElectionSafetyTest, TwoLeadersInOneTerm) {
  Violations found;
  ElectionSafety checker(found);
  const Log log;
  checker.OnView(View(log, {.node = 0, .term = 2, .role = kLeader}));
  checker.OnView(View(log, {.node = 1, .term = 3, .role = kLeader}));
  checker.OnView(View(log, {.node = 2, .term = 3}));
  EXPECT_TRUE(found.empty());
  checker.OnView(View(log, {.node = 2, .term = 3, .role = kLeader}));
  EXPECT_FALSE(found.empty());
}

TEST(ElectionSafetyTest, TwoVotesInOneTerm) {
  Violations found;
  ElectionSafety checker(found);
  checker.OnVote(0, Term(2), 1);
  checker.OnVote(0, Term(2), 1);
  checker.OnVote(0, Term(3), 2);
  checker.OnVote(1, Term(3), 1);
  EXPECT_TRUE(found.empty());
  checker.OnVote(0, Term(3), 1);
  EXPECT_FALSE(found.empty());
}

// Before its loss the node voted in three terms. The leader of the second one readmits it.
TEST(ElectionSafetyTest, AReadmittedMemberVotesOnlyInLaterTerms) {
  for (const uint64_t term : {2, 3, 4}) {
    for (const size_t candidate : {1, 2}) {
      Violations found;
      ElectionSafety checker(found);
      for (const uint64_t t : {2, 3, 4}) checker.OnVote(0, Term(t), 1);
      checker.OnLeader(2, Term(3));
      checker.Readmitted(0, Term(3));
      checker.OnVote(0, Term(term), candidate);
      const bool good = term == 4 || candidate == (term == 3 ? 2 : 1);
      EXPECT_EQ(found.empty(), good) << "term " << term << ", for " << candidate;
    }
  }
  // The votes of other nodes are still remembered.
  Violations found;
  ElectionSafety checker(found);
  checker.OnVote(1, Term(4), 1);
  checker.Readmitted(0, Term(3));
  checker.OnVote(1, Term(4), 2);
  EXPECT_FALSE(found.empty());
}

TEST(LeaderAppendOnlyTest, LeaderThatReplacesItsEntries) {
  Violations found;
  LeaderAppendOnly checker(found);
  checker.OnView(View(Of({1, 1, 2}), {.term = 2, .role = kLeader}));
  checker.OnView(View(Of({1, 1, 2, 2}), {.term = 2, .role = kLeader, .changed_from = 4}));
  EXPECT_TRUE(found.empty());
  checker.OnView(View(Of({1, 1, 2}), {.term = 2, .role = kLeader, .changed_from = 4}));
  EXPECT_FALSE(found.empty());
}

TEST(LeaderAppendOnlyTest, FollowerAndNextTermMayReplace) {
  Violations found;
  LeaderAppendOnly checker(found);
  checker.OnView(View(Of({1, 2, 2}), {.term = 2, .role = kLeader}));
  checker.OnView(View(Of({1, 3}), {.term = 3, .changed_from = 2}));
  checker.OnView(View(Of({1, 3, 4}), {.term = 4, .role = kLeader, .changed_from = 3}));
  EXPECT_TRUE(found.empty());
}

TEST(LogMatchingTest, SameIdOtherContents) {
  Violations found;
  LogMatching checker(found);
  Log other = Of({1, 1, 2});
  checker.OnView(View(Of({1, 1, 2}), {.node = 0}));
  checker.OnView(View(other, {.node = 1}));
  EXPECT_TRUE(found.empty());
  other[2].digest ^= 1;
  checker.OnView(View(other, {.node = 1, .changed_from = 3}));
  EXPECT_FALSE(found.empty());
}

TEST(LogMatchingTest, SameIdAfterAnotherEntry) {
  Violations found;
  LogMatching checker(found);
  Log one = Of({1, 1, 3});
  Log two = Of({1, 2, 3});
  two[2] = one[2];
  checker.OnView(View(one, {.node = 0}));
  checker.OnView(View(two, {.node = 1}));
  EXPECT_FALSE(found.empty());
}

// Figure 8: an entry of term 2 is committed by counting replicas, then overwritten by the leader of
// term 3.
TEST(CommittedLogTest, CommittedEntryIsReplaced) {
  Violations found;
  CommittedLog checker(found);
  checker.OnView(View(Of({1, 2}), {.node = 0, .term = 4, .role = kLeader, .commit = 2}));
  checker.OnView(View(Of({1, 2}), {.node = 1, .term = 4, .commit = 1}));
  EXPECT_TRUE(found.empty());
  checker.OnView(View(Of({1, 3}), {.node = 1, .term = 5, .commit = 2, .changed_from = 2}));
  EXPECT_FALSE(found.empty());
}

TEST(CommittedLogTest, CommittedEntryChangesUnderTheSameNode) {
  Violations found;
  CommittedLog checker(found);
  checker.OnView(View(Of({1, 2}), {.term = 2, .commit = 2}));
  checker.OnView(View(Of({1, 3}), {.term = 3, .commit = 2, .changed_from = 2}));
  EXPECT_FALSE(found.empty());
}

TEST(CommittedLogTest, LeaderWithoutACommittedEntry) {
  Violations found;
  CommittedLog checker(found);
  checker.OnView(View(Of({1, 2}), {.node = 0, .term = 2, .role = kLeader, .commit = 2}));
  // A leader of an earlier term, seen late, may lack the entry. A leader that has it is correct.
  checker.OnView(View(Of({1}), {.node = 1, .term = 1, .role = kLeader}));
  checker.OnView(View(Of({1, 2, 3}), {.node = 2, .term = 3, .role = kLeader}));
  EXPECT_TRUE(found.empty());
  checker.OnView(View(Of({1}), {.node = 1, .term = 4, .role = kLeader}));
  ASSERT_EQ(found.found().size(), 1u);
  EXPECT_EQ(found.found()[0].checker, "leader completeness");
}

TEST(CommittedLogTest, AppliedWhatNobodyCommittedOrAnother) {
  for (const raft::EntryId applied :
       {raft::EntryId{Term(2), LogIndex(3)}, raft::EntryId{Term(9), LogIndex(2)}}) {
    Violations found;
    CommittedLog checker(found);
    checker.OnView(
        View(Of({1, 2, 2}), {.term = 2, .commit = 2, .applied = {Term(2), LogIndex(2)}}));
    EXPECT_TRUE(found.empty());
    checker.OnView(
        View(Of({1, 2, 2}), {.term = 2, .commit = 2, .changed_from = 4, .applied = applied}));
    EXPECT_FALSE(found.empty());
  }
}

TEST(CommittedLogTest, CommitBeyondTheLog) {
  Violations found;
  CommittedLog checker(found);
  checker.OnView(View(Of({1}), {.commit = 2}));
  EXPECT_FALSE(found.empty());
}

TEST(PromisesTest, AcknowledgedEntryLostInACrash) {
  Violations found;
  Promises checker(found);
  checker.OnView(View(Of({1, 1, 1}), {.term = 1}));
  checker.OnMatchSent(0, Term(1), LogIndex(2));
  checker.OnView(View(Of({1, 1}), {.term = 1, .changed_from = 3, .life = 2, .restarted = true}));
  EXPECT_TRUE(found.empty());
  checker.OnView(View(Of({1}), {.term = 1, .changed_from = 2, .life = 3, .restarted = true}));
  EXPECT_FALSE(found.empty());
}

TEST(PromisesTest, EntryThatALeaderReplacedIsNoPromiseAnyMore) {
  Violations found;
  Promises checker(found);
  checker.OnView(View(Of({1, 1, 1}), {.term = 1}));
  checker.OnMatchSent(0, Term(1), LogIndex(3));
  checker.OnView(View(Of({1, 2}), {.term = 2, .changed_from = 2}));
  checker.OnView(View(Of({1}), {.term = 2, .changed_from = 2, .life = 2, .restarted = true}));
  EXPECT_TRUE(found.empty());
}

// A snapshot ends at an entry that the log did not hold. The entries after it were never committed,
// so losing them breaks no promise.
TEST(PromisesTest, WhatFollowedAnEntryThatASnapshotReplacedIsNoPromise) {
  for (const bool same_entry : {false, true}) {
    Violations found;
    Promises checker(found);
    checker.OnView(View(Of({1, 1, 1}), {.term = 1}));
    checker.OnMatchSent(0, Term(1), LogIndex(3));
    const Log log = same_entry ? Of({1, 1}) : Of({1, 2});
    NodeView view = View(log, {.term = 2, .changed_from = 2, .life = 2, .restarted = true});
    view.first = LogIndex(3);
    checker.OnView(view);
    EXPECT_EQ(found.empty(), !same_entry);
  }
}

TEST(PromisesTest, DoubtTakesBackWhatIsNotCommitted) {
  for (const uint64_t upto : {1, 2}) {
    Violations found;
    Promises checker(found);
    checker.OnView(View(Of({1, 1, 1}), {.term = 1}));
    checker.OnMatchSent(0, Term(1), LogIndex(3));
    checker.Doubt(0, LogIndex(upto));
    checker.OnView(View(Of({1}), {.term = 2, .changed_from = 2, .life = 2, .restarted = true}));
    EXPECT_EQ(found.empty(), upto == 1);
  }
}

// The node acknowledged entries in the turn in which it died, and its log could not be read.
TEST(PromisesTest, EntriesAddedUnseenAreThere) {
  for (const bool there : {true, false}) {
    Violations found;
    Promises checker(found);
    checker.OnView(View(Of({1}), {.term = 1}));
    checker.OnMatchSent(0, Term(1), LogIndex(3));
    checker.Doubt(0, LogIndex(2));
    checker.OnView(View(there ? Of({1, 1, 1}) : Of({1}),
                        {.term = 1, .changed_from = 2, .life = 2, .restarted = true}));
    EXPECT_EQ(found.empty(), there);
  }
}

// After the restart it has entries that a leader put in place before its log could be read.
TEST(PromisesTest, EntriesReplacedUnseenWereNotPromised) {
  Violations found;
  Promises checker(found);
  checker.OnView(View(Of({1, 1, 1}), {.term = 1}));
  checker.OnMatchSent(0, Term(1), LogIndex(3));
  checker.Doubt(0, LogIndex(1));
  checker.OnMatchSent(0, Term(2), LogIndex(3));
  checker.OnView(View(Of({1, 2, 2}), {.term = 2, .changed_from = 2, .life = 2, .restarted = true}));
  EXPECT_TRUE(found.empty());
}

// The log was read after every turn and never held what the node acknowledged. Entries found there
// after the crash do not excuse that.
TEST(PromisesTest, EntriesAcknowledgedBeforeTheyWereThere) {
  for (const bool doubted : {true, false}) {
    Violations found;
    Promises checker(found);
    checker.OnView(View(Of({1}), {.term = 1}));
    checker.OnMatchSent(0, Term(1), LogIndex(3));
    if (doubted) checker.Doubt(0, LogIndex(3));
    checker.OnView(
        View(Of({1, 1, 1}), {.term = 1, .changed_from = 2, .life = 2, .restarted = true}));
    EXPECT_EQ(found.empty(), doubted);
    // The doubt has ended.
    checker.OnMatchSent(0, Term(1), LogIndex(4));
    checker.OnView(
        View(Of({1, 1, 1, 1}), {.term = 1, .changed_from = 4, .life = 3, .restarted = true}));
    EXPECT_FALSE(found.empty());
  }
}

TEST(PromisesTest, TermGoesBack) {
  Violations found;
  Promises checker(found);
  checker.OnTermSent(0, Term(5));
  checker.OnView(View(Of({1}), {.term = 5}));
  EXPECT_TRUE(found.empty());
  checker.OnView(View(Of({1}), {.term = 4, .changed_from = 2, .life = 2, .restarted = true}));
  EXPECT_FALSE(found.empty());
}

TEST(LeaderCommitTest, EntriesOfAnEarlierTermAreNotCommittedByCounting) {
  const auto holds = [](LogIndex commit, const std::vector<LogEntry>& log, bool waits = false) {
    Violations found;
    LeaderCommit checker(found);
    NodeView view;
    view.role = raft::Role::kLeader;
    view.term = Term(4);
    view.log = &log;
    view.commit = LogIndex(1);
    checker.OnView(view);
    view.commit = commit;
    view.commit_waits = waits;
    checker.OnView(view);
    return found.empty();
  };
  // Figure 8: the leader of term 4 holds an entry of term 2.
  const std::vector<LogEntry> log = {
      {{Term(1), LogIndex(1)}, 1}, {{Term(2), LogIndex(2)}, 2}, {{Term(4), LogIndex(3)}, 3}};
  EXPECT_TRUE(holds(LogIndex(3), log));
  EXPECT_FALSE(holds(LogIndex(2), log));
  // The others hold the leader's own entry, but its own disk does not yet.
  EXPECT_TRUE(holds(LogIndex(2), log, true));
}

TEST(LeaderCommitTest, WhatIsCommittedAMajorityOfEachHalfHasAcknowledged) {
  struct Case {
    LogIndex stable;                    // on the leader, member 0
    LogIndex of_one, of_two, of_three;  // acknowledged
    std::vector<size_t> outgoing;
    bool good;
  };
  const std::vector<Case> cases = {
      {LogIndex(5), LogIndex(5), LogIndex(0), LogIndex(0), {}, true},
      {LogIndex(4), LogIndex(5), LogIndex(0), LogIndex(0), {}, false},
      {LogIndex(4), LogIndex(5), LogIndex(6), LogIndex(0), {}, true},
      {LogIndex(5), LogIndex(4), LogIndex(4), LogIndex(5), {}, false},  // member 3 has no vote
      {LogIndex(5), LogIndex(5), LogIndex(0), LogIndex(0), {0, 2, 3}, false},
      {LogIndex(5), LogIndex(5), LogIndex(0), LogIndex(5), {0, 2, 3}, true},
  };
  for (const Case& c : cases) {
    Violations found;
    LeaderCommit checker(found);
    const Log log = Of({1, 1, 1, 1, 1});
    const NodeView view = View(log, {.term = 1, .role = kLeader});
    const auto committed = [&](uint64_t commit, LogIndex stable) {
      checker.OnMajority(view, {.commit = LogIndex(commit),
                                .stable = stable,
                                .voters = {0, 1, 2},
                                .outgoing = c.outgoing,
                                .conf_index = LogIndex(1)});
    };
    committed(3, LogIndex(3));
    EXPECT_TRUE(found.empty());  // known before it led
    checker.OnAcknowledged(1, Term(1), c.of_one);
    checker.OnAcknowledged(2, Term(1), c.of_two);
    checker.OnAcknowledged(3, Term(1), c.of_three);
    checker.OnAcknowledged(2, Term(9), LogIndex(5));  // sent to another leader
    committed(5, c.stable);
    EXPECT_EQ(found.empty(), c.good) << &c - cases.data();
  }
}

raft::ConfState Conf(std::initializer_list<uint64_t> voters,
                     std::initializer_list<uint64_t> learners = {}) {
  raft::ConfState conf;
  for (const uint64_t id : voters) conf.voters.emplace_back(id);
  for (const uint64_t id : learners) conf.learners.emplace_back(id);
  return conf;
}

// Entry 2 adds a learner. In the log of term 2, entry 4 removes a voter.
TEST(ConfigurationsTest, TheLatestInTheLogIsInForce) {
  const raft::ConfState first = Conf({1, 2, 3});
  const raft::ConfState second = Conf({1, 2, 3}, {4});
  const raft::ConfState third = Conf({1, 2}, {4});
  const auto holds = [&](const Log& log, uint64_t at, const raft::ConfState& conf) {
    Violations found;
    Configurations checker(found, first);
    checker.OnEntry({Term(1), LogIndex(2)}, second);
    checker.OnEntry({Term(2), LogIndex(4)}, third);
    checker.OnView(View(log, {}), LogIndex(at), conf);
    return found.empty();
  };
  EXPECT_TRUE(holds(Of({1}), 0, first));
  EXPECT_FALSE(holds(Of({1}), 0, second));
  EXPECT_TRUE(holds(Of({1, 1, 1, 1}), 2, second));
  EXPECT_FALSE(holds(Of({1, 1, 1, 1}), 0, first));
  EXPECT_FALSE(holds(Of({1, 1, 1, 1}), 2, first));
  EXPECT_TRUE(holds(Of({1, 1, 1, 2}), 4, third));
  EXPECT_FALSE(holds(Of({1, 1, 1, 2}), 2, second));
  // The configuration came with a state as of entry 3, or with an entry that is not durable yet.
  EXPECT_TRUE(holds(Of({1, 1, 1, 1}), 3, second));
  EXPECT_FALSE(holds(Of({1, 1, 1, 1}), 3, first));
  EXPECT_TRUE(holds(Of({1, 1, 1}), 4, third));
}

TEST(ConfigurationsTest, APromotedMemberHasCaughtUp) {
  for (const uint64_t held : {0, 3, 4}) {
    Violations found;
    Configurations checker(found, Conf({1, 2, 3}));
    checker.OnEntry({Term(1), LogIndex(5)}, Conf({1, 2, 3}, {4}));
    checker.OnEntry({Term(1), LogIndex(6)}, Conf({1, 2, 3}, {4, 5}));
    checker.OnHeld(NodeId(4), LogIndex(held));
    checker.OnView(View(Of({1, 1, 1, 1, 1, 1}), {}), LogIndex(6), Conf({1, 2, 3}, {4, 5}));
    EXPECT_TRUE(found.empty());
    checker.OnEntry({Term(1), LogIndex(7)}, Conf({1, 2, 3, 4}, {5}));
    checker.OnView(View(Of({1, 1, 1, 1, 1, 1, 1}), {}), LogIndex(7), Conf({1, 2, 3, 4}, {5}));
    EXPECT_EQ(found.empty(), held == 4);
  }
}

TEST(LeaderCommitTest, MembersChangeAfterTheFirstCommitOfATerm) {
  for (const uint64_t commit : {2, 3}) {
    Violations found;
    LeaderCommit checker(found);
    const Log log = Of({1, 1, 2, 2});
    const auto show = [&](uint64_t conf_index) {
      checker.OnMajority(View(log, {.term = 2, .role = kLeader, .commit = commit}),
                         {.commit = LogIndex(commit),
                          .stable = LogIndex(4),
                          .voters = {0},
                          .outgoing = {},
                          .conf_index = LogIndex(conf_index)});
    };
    show(1);
    EXPECT_TRUE(found.empty());  // it came with the node's log
    show(4);
    EXPECT_EQ(found.empty(), commit == 3);
  }
}

TEST(ImpairedPromisesTest, WhoHasLostSomethingPromisesNoMoreThanItCanKeep) {
  Violations found;
  ImpairedPromises checker(found);
  checker.OnVote(0, Term(2), Impairment{false, LogIndex(3), false});
  checker.OnMatchSent(0, LogIndex(9), {});
  checker.OnMatchSent(0, LogIndex(2), Impairment{false, LogIndex(3), false});
  EXPECT_TRUE(found.empty());
  checker.OnMatchSent(0, LogIndex(3), Impairment{false, LogIndex(3), false});
  EXPECT_EQ(found.found().size(), 1u);
  checker.OnMatchSent(0, LogIndex(1), Impairment{true, {}, false});
  EXPECT_EQ(found.found().size(), 2u);
  checker.OnVote(0, Term(2), Impairment{true, {}, false});
  EXPECT_EQ(found.found().size(), 3u);
  checker.OnCampaign(0, Term(2), Impairment{true, {}, false});
  EXPECT_EQ(found.found().size(), 4u);
  const Impairment state_lost{false, {}, true};
  checker.OnVote(0, Term(2), state_lost);
  checker.OnMatchSent(0, LogIndex(9), state_lost);
  EXPECT_EQ(found.found().size(), 4u);
  checker.OnCampaign(0, Term(3), state_lost);
  EXPECT_EQ(found.found().size(), 5u);
}

TEST(LeaderKnowledgeTest, AMemberHoldsWhatIsCountedAsHeld) {
  const std::vector<LogEntry> own = {{{Term(1), LogIndex(1)}, 1}, {{Term(2), LogIndex(2)}, 2}};
  const auto holds = [&](LogIndex match, const std::vector<LogEntry>& log, Term peer_term) {
    Violations found;
    LeaderKnowledge checker(found);
    NodeView view;
    view.role = raft::Role::kLeader;
    view.term = Term(2);
    view.log = &own;
    checker.OnMatch(view, 1, match, log, peer_term);
    return found.empty();
  };
  EXPECT_TRUE(holds(LogIndex(2), own, Term(2)));
  EXPECT_TRUE(holds(LogIndex(1), own, Term(2)));
  EXPECT_FALSE(holds(LogIndex(2), {own[0]}, Term(2)));
  EXPECT_TRUE(holds(LogIndex(2), {own[0]}, Term(3)));
  EXPECT_FALSE(holds(LogIndex(2), {own[0], {{Term(1), LogIndex(2)}, 9}}, Term(2)));
}

TEST(ReplicaHashesTest, OtherHashOrRevisionAtTheSameIndex) {
  for (const bool hash_differs : {true, false}) {
    Violations found;
    ReplicaHashes checker(found);
    checker.OnState(0, {Term(1), LogIndex(5)}, 77, 3);
    checker.OnState(1, {Term(1), LogIndex(6)}, 78, 4);
    checker.OnState(1, {Term(1), LogIndex(5)}, 77, 3);
    EXPECT_TRUE(found.empty());
    EXPECT_EQ(checker.compared(), 1u);
    checker.OnState(2, {Term(1), LogIndex(5)}, hash_differs ? 70 : 77, hash_differs ? 3 : 4);
    EXPECT_FALSE(found.empty());
  }
}

TEST(ReplicaHashesTest, RevisionGoesBack) {
  Violations found;
  ReplicaHashes checker(found);
  checker.OnState(0, {Term(1), LogIndex(5)}, 77, 3);
  checker.OnState(0, {Term(1), LogIndex(6)}, 78, 2);
  EXPECT_FALSE(found.empty());
}

}  // namespace
}  // namespace cairn::sim::log_checkers_test
