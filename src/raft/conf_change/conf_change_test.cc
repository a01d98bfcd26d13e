#include "src/raft/conf_change/conf_change.h"

#include <gtest/gtest.h>

#include <algorithm>
#include <optional>
#include <vector>

#include "src/base/random.h"
#include "src/raft/quorum/quorum.h"

namespace cairn::raft::conf_change::conf_change_test {
namespace {

std::vector<NodeId> Ids(std::initializer_list<uint64_t> ids) {
  return std::vector<NodeId>(ids.begin(), ids.end());
}
ConfState Voters(std::initializer_list<uint64_t> ids) {
  ConfState conf;
  conf.voters = Ids(ids);
  return conf;
}
ConfChange Add(uint64_t id) { return {ConfChangeKind::kAddVoter, NodeId(id)}; }
ConfChange Learner(uint64_t id) { return {ConfChangeKind::kAddLearner, NodeId(id)}; }
ConfChange Remove(uint64_t id) { return {ConfChangeKind::kRemove, NodeId(id)}; }

using Changes = std::vector<ConfChange>;

TEST(ConfChangeTest, OneVoterGoesInOneStep) {
  EXPECT_EQ(*Enter(Voters({1, 2, 3}), Changes{Add(4)}, Transition::kShortest),
            Voters({1, 2, 3, 4}));
  EXPECT_EQ(*Enter(Voters({1, 2, 3}), Changes{Remove(2)}, Transition::kShortest), Voters({1, 3}));
  ConfState demoted = Voters({1, 3});
  demoted.learners = Ids({2, 7});
  EXPECT_EQ(*Enter(Voters({1, 2, 3}), Changes{Learner(2), Learner(7)}, Transition::kShortest),
            demoted);
}

TEST(ConfChangeTest, MoreGoThroughAJointConfiguration) {
  ConfState now = Voters({1, 2, 3});
  now.learners = Ids({4, 5});
  const ConfState joint = *Enter(now, Changes{Add(4), Remove(1), Learner(2), Learner(6), Remove(5)},
                                 Transition::kShortest);
  EXPECT_EQ(joint.voters, Ids({3, 4}));
  EXPECT_EQ(joint.voters_outgoing, Ids({1, 2, 3}));
  EXPECT_EQ(joint.learners, Ids({6}));
  EXPECT_EQ(joint.learners_next, Ids({2}));  // it votes until the joint configuration is left
  EXPECT_TRUE(joint.auto_leave);
  ConfState left = Voters({3, 4});
  left.learners = Ids({2, 6});
  EXPECT_EQ(Leave(joint), left);
  ConfState undone = Voters({1, 2, 3});
  undone.learners = Ids({4, 6});
  EXPECT_EQ(Undo(joint), undone);
}

// A removed voter stays until the joint configuration is left, and remains a voter if the change is
// undone.
TEST(ConfChangeTest, OneVoterGoesInTwoStepsIfAsked) {
  const ConfState now = Voters({1, 2, 3});
  const ConfState joint = *Enter(now, Changes{Remove(2)}, Transition::kJoint);
  EXPECT_TRUE(IsJoint(joint) && joint.auto_leave);
  EXPECT_TRUE(Holds(joint, NodeId(2)));
  EXPECT_EQ(Leave(joint), Voters({1, 3}));
  EXPECT_FALSE(Holds(Leave(joint), NodeId(2)));
  EXPECT_EQ(Undo(joint), now);
  EXPECT_FALSE(Enter(now, Changes{Remove(2)}, Transition::kStayJoint)->auto_leave);
}

TEST(ConfChangeTest, WhatCannotBeIsRefused) {
  ConfState now = Voters({1, 2});
  now.learners = Ids({3});
  const auto code = [&](Changes c) { return Enter(now, c, Transition::kShortest).status().code(); };
  EXPECT_EQ(code({Add(1)}), StatusCode::kAlreadyExists);
  EXPECT_EQ(code({Learner(3)}), StatusCode::kAlreadyExists);
  EXPECT_EQ(code({Remove(4)}), StatusCode::kNotFound);
  EXPECT_EQ(code({Remove(1), Remove(2)}), StatusCode::kInvalidArgument);
  EXPECT_EQ(code({Add(4), Remove(4)}), StatusCode::kInvalidArgument);
  EXPECT_EQ(code({Add(0)}), StatusCode::kInvalidArgument);
  Changes many;
  for (uint64_t id = 10; id < 10 + kMaxMembers; ++id) many.push_back(Learner(id));
  EXPECT_EQ(code(many), StatusCode::kResourceExhausted);
}

// Whether the nodes in `mask` (bit i is node i + 1) form a quorum of `conf`.
bool IsQuorum(const ConfState& conf, uint64_t mask) {
  const quorum::JointConfig joint{quorum::MajorityConfig(conf.voters),
                                  quorum::MajorityConfig(conf.voters_outgoing)};
  return joint.Result([&](NodeId id) { return std::optional<bool>(mask >> (id.value - 1) & 1); }) ==
         quorum::VoteResult::kWon;
}

// Whether any quorum of `a` and any quorum of `b` have a voter in common.
bool QuorumsMeet(const ConfState& a, const ConfState& b) {
  constexpr uint64_t kNodes = 7;
  for (uint64_t x = 0; x < 1u << kNodes; ++x) {
    // It is enough to try the largest set without nodes of x, because adding nodes never breaks a
    // quorum.
    if (IsQuorum(a, x) && IsQuorum(b, ~x & ((1u << kNodes) - 1))) return false;
  }
  return true;
}

// The property on which the safety of configuration changes rests.
TEST(ConfChangeTest, QuorumsOfNeighbouringConfigurationsMeet) {
  Random random(3);
  size_t joint_seen = 0, one_step = 0;
  for (int i = 0; i < 3000; ++i) {
    ConfState now;
    for (uint64_t id = 1; id <= 7; ++id) {
      if (random.Chance(0.4)) {
        now.voters.emplace_back(id);
      } else if (random.Chance(0.3)) {
        now.learners.emplace_back(id);
      }
    }
    if (now.voters.empty()) continue;
    Changes changes;
    for (uint64_t n = random.Between(0, 4); n > 0; --n) {
      changes.push_back(
          {static_cast<ConfChangeKind>(random.Below(3)), NodeId(random.Between(1, 7))});
    }
    const Result<ConfState> next = Enter(now, changes, static_cast<Transition>(random.Below(3)));
    if (!next.ok()) continue;
    ASSERT_TRUE(IsValid(*next));
    ASSERT_TRUE(QuorumsMeet(now, *next));
    if (!IsJoint(*next)) {
      ++one_step;
      continue;
    }
    ++joint_seen;
    for (const ConfState& after : {Leave(*next), Undo(*next)}) {
      ASSERT_TRUE(IsValid(after));
      ASSERT_TRUE(QuorumsMeet(*next, after));
    }
  }
  EXPECT_GT(joint_seen, 200u);
  EXPECT_GT(one_step, 200u);
}

TEST(ConfChangeTest, ReadsWhatItWrites) {
  ConfEntry entry;
  entry.conf =
      *Enter(Voters({1, 2, 300}), Changes{Add(4), Add(5), Learner(2)}, Transition::kShortest);
  entry.changes = {Add(4), Add(5), Learner(2)};
  entry.context = SharedBytes::Copy("the application's");
  const SharedBytes bytes = Encode(entry);
  const Result<ConfEntry> back = Decode(bytes);
  ASSERT_TRUE(back.ok());
  EXPECT_EQ(back->conf, entry.conf);
  EXPECT_EQ(back->changes, entry.changes);
  EXPECT_EQ(back->context, entry.context);
}

// Damaged input is either refused or decodes to a valid configuration.
TEST(ConfChangeTest, DamagedBytesAreRefusedOrValid) {
  ConfEntry entry;
  entry.conf = *Enter(Voters({1, 2, 3}), Changes{Add(4), Learner(2)}, Transition::kShortest);
  entry.changes = {Add(4), Learner(2)};
  const SharedBytes bytes = Encode(entry);
  size_t refused = 0;
  for (size_t size = 0; size < bytes.size(); ++size) {
    EXPECT_FALSE(Decode(bytes.Slice(0, size)).ok()) << size;
  }
  Random random(1);
  for (int i = 0; i < 20'000; ++i) {
    std::string damaged(bytes.view());
    damaged[random.Below(damaged.size())] = static_cast<char>(random.Below(256));
    const Result<ConfEntry> got = Decode(SharedBytes::Copy(damaged));
    refused += !got.ok();
    ASSERT_TRUE(!got.ok() || IsValid(got->conf));
  }
  EXPECT_GT(refused, 5000u);
}

}  // namespace
}  // namespace cairn::raft::conf_change::conf_change_test
