#include "src/cluster/leader/comparison_round.h"

#include <gtest/gtest.h>

#include <string>

#include "src/cluster/leader/comparison_question.h"

namespace cairn::leader::comparison_round_test {
namespace {

using Verdict = ComparisonRound::Verdict;

std::vector<membership::Member> Members(size_t voters, size_t learners = 0) {
  std::vector<membership::Member> members(voters + learners);
  for (size_t i = 0; i < members.size(); ++i) {
    members[i].id = NodeId(i + 1);
    members[i].is_learner = i >= voters;
  }
  return members;
}

TEST(ComparisonRoundTest, AMajorityOfAllVotersDecides) {
  const auto members = Members(3);
  ComparisonRound round({.revision = 5});
  round.Add(NodeId(1), 10);
  EXPECT_EQ(round.Judge(NodeId(1), members), Verdict::kOpen) << "one of three";
  round.Add(NodeId(2), 11);
  EXPECT_EQ(round.Judge(NodeId(2), members), Verdict::kOpen);
  EXPECT_TRUE(round.Undecided(members));
  EXPECT_FALSE(round.Complete(members));
  round.Add(NodeId(3), 10);
  EXPECT_EQ(round.Judge(NodeId(1), members), Verdict::kSame);
  EXPECT_EQ(round.Judge(NodeId(2), members), Verdict::kDiffers);
  EXPECT_FALSE(round.Undecided(members));
  EXPECT_TRUE(round.Complete(members));
}

TEST(ComparisonRoundTest, LearnersAreJudgedAndDoNotCount) {
  const auto members = Members(2, 2);
  ComparisonRound round({.revision = 5});
  round.Add(NodeId(1), 10);
  round.Add(NodeId(3), 11);
  round.Add(NodeId(4), 11);
  EXPECT_EQ(round.Judge(NodeId(3), members), Verdict::kOpen);
  round.Add(NodeId(2), 10);
  EXPECT_EQ(round.Judge(NodeId(3), members), Verdict::kDiffers);
  EXPECT_EQ(round.Judge(NodeId(1), members), Verdict::kSame);
}

TEST(ComparisonRoundTest, AVoterThatIsStillJoiningDoesNotCount) {
  auto members = Members(4);
  members[3].joining = true;
  ComparisonRound round({.revision = 5});
  round.Add(NodeId(1), 10);
  round.Add(NodeId(2), 10);
  round.Add(NodeId(3), 11);
  EXPECT_EQ(round.Judge(NodeId(3), members), Verdict::kDiffers);
}

TEST(ComparisonRoundTest, AnswersOfRemovedMembersDoNotCount) {
  ComparisonRound round({.revision = 5});
  round.Add(NodeId(1), 10);
  round.Add(NodeId(3), 11);
  EXPECT_TRUE(round.Undecided(Members(3)));
  EXPECT_FALSE(round.Undecided(Members(2)));
}

TEST(ComparisonRoundTest, HalfIsNoMajority) {
  const auto members = Members(4);
  ComparisonRound round({.revision = 5});
  for (uint64_t i = 1; i <= 4; ++i) round.Add(NodeId(i), 10 + i % 2);
  EXPECT_TRUE(round.Complete(members));
  EXPECT_TRUE(round.Undecided(members));
}

TEST(ComparisonRoundTest, ThoseWhoAgreeAndAreFewLeaveNothingUndecided) {
  ComparisonRound round({.revision = 5});
  round.Add(NodeId(1), 10);
  EXPECT_FALSE(round.Undecided(Members(3)));
}

TEST(ComparisonQuestionTest, ComesBackAsItWasWritten) {
  const std::string question =
      Encode(ComparisonQuestion{NodeId(7), {.revision = 300, .compacted_revision = 200}, 99});
  EXPECT_TRUE(IsComparisonQuestion(question));
  const auto asked = DecodeComparisonQuestion(question);
  ASSERT_TRUE(asked.has_value());
  EXPECT_EQ(asked->member, NodeId(7));
  EXPECT_EQ(asked->state, (ComparedState{300, 200}));
  EXPECT_EQ(asked->hash, std::optional<uint64_t>(99));
  const auto answer = DecodeComparisonAnswer(Encode(ComparisonAnswer{Verdict::kDiffers, {4, 3}}));
  ASSERT_TRUE(answer.has_value());
  EXPECT_EQ(answer->verdict, Verdict::kDiffers);
  EXPECT_EQ(answer->next, (ComparedState{4, 3}));
  for (size_t cut = 0; cut < question.size(); ++cut) {
    EXPECT_FALSE(DecodeComparisonQuestion(question.substr(0, cut)).has_value()) << cut;
  }
  EXPECT_FALSE(DecodeComparisonAnswer("\x09\x01\x01").has_value());
}

}  // namespace
}  // namespace cairn::leader::comparison_round_test
