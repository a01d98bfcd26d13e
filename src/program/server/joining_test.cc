// How a process finds its identity in the cluster that it joins.
#include "src/program/server/joining.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <string>
#include <vector>

#include "src/services/common/config/flags.h"

namespace cairn::server::joining_test {
namespace {

using ::testing::HasSubstr;
using ::testing::Not;

config::Config Make(const std::string& initial_cluster) {
  const std::vector<std::string> arguments = {
      "--name=new", "--initial-advertise-peer-urls=http://localhost:3",
      "--initial-cluster-state=existing", "--initial-cluster=" + initial_cluster};
  auto values = config::ReadFlags(config::ProcessFlags(), arguments, {});
  EXPECT_TRUE(values.ok()) << values.status();
  auto config = config::MakeConfig(*values);
  EXPECT_TRUE(config.ok()) << config.status();
  return *config;
}

const std::string kListed = "old=http://10.0.0.1:1,new=http://localhost:3";

membership::Introduction Told() {
  return {ClusterId(7),
          {{NodeId(1), "", {"http://10.0.0.1:1"}, {}}},
          {{NodeId(1), "old", {"http://10.0.0.1:1"}, {}},
           {NodeId(2), "other", {"http://10.0.0.2:1"}, {}},
           {NodeId(3), "", {"http://127.0.0.1:3"}, {}, false, /*joining=*/true}},
          /*begun=*/true};
}

TEST(Joining, TheProcessIsTheMemberWithItsPeerUrls) {
  const auto self = FindSelf(Make(kListed), Told());
  ASSERT_TRUE(self.ok()) << self.status();
  EXPECT_EQ(self->self, NodeId(3));
  EXPECT_EQ(self->cluster, ClusterId(7));
  EXPECT_EQ(self->first_members, Told().first_members);
}

// The answering member may not know its name yet.
TEST(Joining, AVoterHasBeenStartedBefore) {
  membership::Introduction told = Told();
  told.members.back().joining = false;
  EXPECT_THAT(FindSelf(Make(kListed), told).status().message(),
              HasSubstr("has been started before"));
  told.members.back().is_learner = true;
  EXPECT_TRUE(FindSelf(Make(kListed), told).ok());
}

// Operators often leave the flag unchanged.
TEST(Joining, OneOfTheFirstMembersMayJoin) {
  membership::Introduction told = Told();
  told.members.back().joining = false;
  told.first_members = told.members;
  const auto self = FindSelf(Make(kListed), told);
  ASSERT_TRUE(self.ok()) << self.status();
  told.first_members.erase(told.first_members.begin());
  EXPECT_THAT(FindSelf(Make(kListed), told).status().message(),
              HasSubstr("has been started before"))
      << "of two none begins without the other";
}

TEST(Joining, AMemberThatWasNotAddedIsTold) {
  membership::Introduction told = Told();
  told.members.pop_back();
  EXPECT_THAT(FindSelf(Make(kListed), told).status().message(), HasSubstr("add it first"));
}

// It has voted and acknowledged, and no longer knows it.
TEST(Joining, AMemberThatRanBeforeMustNotJoinWithoutItsData) {
  membership::Introduction told = Told();
  told.members.back().name = "new";
  EXPECT_THAT(FindSelf(Make(kListed), told).status().message(),
              HasSubstr("has been started before"));
}

TEST(Joining, AnswersOfJoiningMembersDoNotCount) {
  membership::Introduction told = Told();
  EXPECT_TRUE(KnowsMembers(told));
  told.begun = false;
  EXPECT_FALSE(KnowsMembers(told));
  told = Told();
  told.members = told.first_members;
  EXPECT_FALSE(KnowsMembers(told));
}

TEST(Joining, AnotherClustersMembersAreRefused) {
  const config::Config config = Make("old=http://10.9.9.9:1,new=http://localhost:3");
  EXPECT_THAT(FindSelf(config, Told()).status().message(), HasSubstr("who is no member"));
}

// The configuration file did not say that this member should join, and now it does.
class BelongingTest : public ::testing::Test {
 protected:
  const config::Config config_ = Make(kListed);
  config::Identity identity_ = {.cluster = ClusterId(5),
                                .self = NodeId(9),
                                .name = "new",
                                .token = "",
                                .first_members = {{NodeId(9), "new", {"http://localhost:3"}, {}}},
                                .complete = true,
                                .noted_alone = true};
};

TEST_F(BelongingTest, AMemberOfItsOwnClusterCannotJoinAnother) {
  EXPECT_TRUE(MayBelongElsewhere(config_, identity_));
  const Status refused = BelongsElsewhere(config_, identity_, Told());
  EXPECT_EQ(refused.code(), StatusCode::kFailedPrecondition);
  EXPECT_THAT(refused.message(), Not(HasSubstr("empty directory"))) << "there may be data";
  EXPECT_THAT(HowToJoinInstead(config_, identity_), HasSubstr("start it with an empty directory"));
}

TEST_F(BelongingTest, AFormerMemberWasRecoveredFromThatCluster) {
  membership::Introduction told = Told();
  told.members.push_back({identity_.self, "new", {"http://localhost:3"}, {}});
  EXPECT_TRUE(BelongsElsewhere(config_, identity_, told).ok());
}

TEST_F(BelongingTest, MembersOfTheSameClusterOrOfNoneDoNotObject) {
  membership::Introduction told = Told();
  told.begun = false;
  EXPECT_TRUE(BelongsElsewhere(config_, identity_, told).ok());
  told = Told();
  told.cluster = identity_.cluster;
  EXPECT_TRUE(BelongsElsewhere(config_, identity_, told).ok());
}

TEST_F(BelongingTest, OnlyALoneMemberWhoseFlagsNameOthersAsksThem) {
  EXPECT_FALSE(MayBelongElsewhere(Make("new=http://localhost:3"), identity_));
  config::Config config = config_;
  config.initial_cluster_state_existing = false;
  EXPECT_FALSE(MayBelongElsewhere(config, identity_));
  identity_.noted_alone = false;
  EXPECT_FALSE(MayBelongElsewhere(config_, identity_));
}

}  // namespace
}  // namespace cairn::server::joining_test
