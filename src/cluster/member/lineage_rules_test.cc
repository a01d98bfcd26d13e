#include "src/cluster/member/lineage_rules.h"

#include <gtest/gtest.h>

namespace cairn::member::lineage_rules_test {
namespace {

using transport::Lineage;
using enum LeaderVerdict;

constexpr Term kTerm(5);
constexpr Lineage kBlank{.blank = true};
constexpr Lineage kOldData{.mixed = true};
constexpr Lineage kSettled{.identity = 2, .term = Term(1), .settled = true};

Lineage Proposal(uint64_t term, bool old_data = false) {
  return {.identity = 4, .term = Term(term), .mixed = old_data};
}

TEST(JudgeLeader, ASettledMemberFollowsNoOtherIdentity) {
  EXPECT_EQ(JudgeLeader(kSettled, kSettled, kTerm), kTake);
  EXPECT_EQ(JudgeLeader(kSettled, {.identity = 2, .term = Term(1)}, kTerm), kTake);
  EXPECT_EQ(JudgeLeader(kSettled, {.identity = 4, .settled = true}, kTerm), kDrop);
  EXPECT_EQ(JudgeLeader(kSettled, Proposal(5), kTerm), kDrop);
  EXPECT_EQ(JudgeLeader(kSettled, kBlank, kTerm), kDrop);
}

TEST(JudgeLeader, ASettledMemberFollowsOneWhoseOldDataHasMissedTheIdentity) {
  for (const Lineage& leader : {kOldData, Proposal(4, true), Proposal(5, true)})
    EXPECT_EQ(JudgeLeader(kSettled, leader, kTerm), kTake);
}

TEST(JudgeLeader, OthersRecordASettledIdentityOrTheProposalOfThisTerm) {
  for (const Lineage& own : {kBlank, kOldData, Proposal(3)}) {
    EXPECT_EQ(JudgeLeader(own, kSettled, kTerm), kAdopt);
    for (const bool old_data : {false, true}) {
      EXPECT_EQ(JudgeLeader(own, Proposal(5, old_data), kTerm), kAdopt);
      EXPECT_EQ(JudgeLeader(own, Proposal(4, old_data), kTerm), kDrop);
    }
  }
  EXPECT_EQ(JudgeLeader(Proposal(6), Proposal(5), kTerm), kDrop);
}

TEST(JudgeLeader, EntriesWithoutAnIdentityOnlyExtendOldData) {
  EXPECT_EQ(JudgeLeader(kOldData, kOldData, kTerm), kTake);
  EXPECT_EQ(JudgeLeader(kBlank, kOldData, kTerm), kDrop);
  EXPECT_EQ(JudgeLeader(Proposal(3), kOldData, kTerm), kDrop);
}

}  // namespace
}  // namespace cairn::member::lineage_rules_test
