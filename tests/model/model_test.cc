// Searches the worlds of Scenarios(0) for some seconds, and the smallest of them completely. `./x
// model` searches further.
#include <gtest/gtest.h>

#include <algorithm>
#include <cstdio>
#include <cstdlib>

#include "src/base/mutation.h"
#include "tests/model/explorer.h"

namespace cairn::raft::model::model_test {
namespace {

constexpr uint64_t kMaxStates = 80'000;

TEST(ModelTest, EveryStepIsOneOfTheSpecification) {
  uint64_t states = 0, steps = 0, complete = 0;
  size_t committed = 0;
  bool joint = false;
  for (const Options& options : Scenarios(0)) {
    const Explored e = Explore(options, kMaxStates);
    std::printf("%-28s %8llu states %9llu steps, deepest %3zu, committed %zu%s%s\n",
                options.name.c_str(), static_cast<unsigned long long>(e.states),
                static_cast<unsigned long long>(e.steps), e.deepest, e.most_committed,
                e.joint_seen ? ", joint" : "", e.complete ? "" : ", not all");
    states += e.states;
    steps += e.steps;
    complete += e.complete;
    committed = std::max(committed, e.most_committed);
    joint |= e.joint_seen;
    // A witness hears of entries exactly in the worlds in which a voter can be late.
    EXPECT_EQ(e.noted_seen, options.waits > 0) << options.name;
  }
  EXPECT_GT(states, 100'000u);
  EXPECT_GT(steps, states);
  EXPECT_GE(complete, 2u);
  EXPECT_GE(committed, 3u);
  EXPECT_TRUE(joint);
}

// Worlds that differ only in the order of sent messages count as one.
TEST(ModelTest, TheWayToAWorldIsNoStateOfIt) {
  Options options;
  for (uint64_t i = 1; i <= 3; ++i) options.conf.voters.emplace_back(i);
  const World first(options);
  const Action one{Kind::kCampaign, NodeId(1), 0};
  const Action two{Kind::kCampaign, NodeId(2), 0};
  EXPECT_EQ(first.After(one).After(two).Hash(), first.After(two).After(one).Hash());
  EXPECT_NE(first.After(one).Hash(), first.After(two).Hash());
  EXPECT_NE(first.After(one).Hash(), first.Hash());
}

// The specification detects steps that Raft does not allow.
TEST(ModelDeathTest, TheSpecificationForbids) {
  Spec spec;
  ConfState conf;
  for (uint64_t i = 1; i <= 3; ++i) conf.voters.emplace_back(i);
  AbstractNode idle;
  idle.conf = conf;
  AbstractNode candidate = idle;
  candidate.term = candidate.durable_term = Term(1);
  candidate.vote = candidate.durable_vote = NodeId(1);
  std::vector<const AbstractNode*> all = {&candidate, &idle, &idle};
  spec.Stepped(NodeId(1), idle, candidate, all, false);

  AbstractNode leader = candidate;
  leader.leads = true;
  leader.log = {Term(1)};
  EXPECT_DEATH(spec.Stepped(NodeId(1), candidate, leader, all, false), "majority of durable votes");

  AbstractNode voter = candidate;
  spec.Stepped(NodeId(2), idle, voter, all, false);
  spec.Stepped(NodeId(1), candidate, leader, all, false);
  AbstractNode committed = leader;
  committed.commit = LogIndex(1);
  EXPECT_DEATH(spec.Stepped(NodeId(1), leader, committed, all, false), "not durable on a majority");

  // Both halves of a joint configuration must hold what it commits, even if the same step then
  // leaves it.
  AbstractNode joint = leader;
  joint.durable_log = leader.log;
  joint.conf.voters = {NodeId(1), NodeId(2)};
  joint.conf.voters_outgoing = {NodeId(1), NodeId(3)};
  AbstractNode left = joint;
  left.commit = LogIndex(1);
  left.conf.voters_outgoing.clear();
  AbstractNode holder = voter;
  holder.durable_log = leader.log;
  const std::vector<const AbstractNode*> half = {&left, &holder, &idle};
  EXPECT_DEATH(spec.Stepped(NodeId(1), joint, left, half, false), "not durable on a majority");
  spec.Stepped(NodeId(1), joint, left, half, true);  // it was asked to return to this half

  AbstractNode stranger = voter;
  stranger.log = {Term(1), Term(1)};
  EXPECT_DEATH(spec.Stepped(NodeId(2), voter, stranger, all, false),
               "entries that the leader does not");
  AbstractNode fickle = voter;
  fickle.vote = NodeId(3);
  EXPECT_DEATH(spec.Stepped(NodeId(2), voter, fickle, all, false), "CHECK failed");
}

}  // namespace
}  // namespace cairn::raft::model::model_test
