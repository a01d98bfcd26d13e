// What the others' answers mean for a process without data, and for one that began by mistake.
#include "src/program/server/joining.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <string>
#include <vector>

#include "src/cluster/membership/next_id.h"
#include "src/services/frontend/config/flags.h"

namespace cairn::server::joining_test {
namespace {

using Kind = Standing::Kind;
using ::testing::AllOf;
using ::testing::HasSubstr;
using ::testing::Not;

config::Config Make(const std::string& initial_cluster, const std::string& state = "existing") {
  const std::vector<std::string> arguments = {
      "--name=new", "--initial-advertise-peer-urls=http://localhost:3",
      "--initial-cluster-state=" + state, "--initial-cluster=" + initial_cluster};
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
  for (const char* state : {"existing", "new", "auto"}) {
    const Standing standing = Interpret(Make(kListed, state), Told());
    ASSERT_TRUE(standing.place) << state << ": " << standing.why;
    EXPECT_EQ(standing.place->self, NodeId(3));
    EXPECT_EQ(standing.place->cluster, ClusterId(7));
    EXPECT_EQ(standing.place->first_members, Told().first_members);
    EXPECT_FALSE(standing.certain);
  }
}

// It has voted and acknowledged, and no longer knows it.
TEST(Joining, AMemberThatRanBeforeWaitsToBeReplaced) {
  membership::Introduction told = Told();
  told.members.back().name = "new";
  for (const char* state : {"existing", "new", "auto"}) {
    const Standing standing = Interpret(Make(kListed, state), told);
    EXPECT_EQ(standing.kind, Kind::kWait);
    EXPECT_EQ(standing.used, NodeId(3));
    EXPECT_THAT(standing.why, HasSubstr("`cairn member replace new`"));
  }
}

// The answering member may not know its name yet.
TEST(Joining, AVoterHasBeenStartedBefore) {
  membership::Introduction told = Told();
  told.members.back().joining = false;
  EXPECT_THAT(Interpret(Make(kListed), told).why, HasSubstr("has been started before"));
  told.members.back().is_learner = true;
  EXPECT_TRUE(Interpret(Make(kListed), told).place);
}

// Operators often leave the flag unchanged.
TEST(Joining, OneOfTheFirstMembersMayJoin) {
  membership::Introduction told = Told();
  told.members.back().joining = false;
  told.first_members = told.members;
  EXPECT_TRUE(Interpret(Make(kListed), told).place);
  told.first_members.erase(told.first_members.begin());
  EXPECT_THAT(Interpret(Make(kListed), told).why, HasSubstr("has been started before"))
      << "of two none begins without the other";
}

TEST(Joining, AMemberThatWasNotAddedIsTold) {
  membership::Introduction told = Told();
  told.members.pop_back();
  for (const std::string state : {"existing", "new", "auto"}) {
    const Standing standing = Interpret(Make(kListed, state), told);
    EXPECT_EQ(standing.kind, state == "auto" ? Kind::kWait : Kind::kRefused);
    EXPECT_THAT(standing.why, HasSubstr("`cairn member add new --peer-urls=http://localhost:3`"));
  }
}

TEST(Joining, AnswersOfJoiningMembersGiveNoPlace) {
  membership::Introduction told = Told();
  for (membership::Member& member : told.members) member.name.clear();
  EXPECT_EQ(Interpret(Make(kListed), told).kind, Kind::kWait);
  told.begun = false;
  EXPECT_EQ(Interpret(Make(kListed), told).kind, Kind::kUnknown);
}

TEST(Joining, AListWithStrangersIsRefusedUnlessThePlaceHasThisName) {
  const config::Config config = Make("old=http://10.9.9.9:1,new=http://localhost:3");
  membership::Introduction told = Told();
  EXPECT_THAT(Interpret(config, told).why, HasSubstr("who is no member"));
  membership::Member& self = told.members.back();
  self.id = membership::MemberId(self.peer_urls, ",7,new,", 2);
  EXPECT_FALSE(membership::WasAddedAs(told.cluster, self, "old"));
  EXPECT_TRUE(Interpret(config, told).place);
}

TEST(Joining, AnOfferCountsMoreThanTheList) {
  membership::Introduction told = Told();
  told.offer = membership::Offer{kNobody, "no leader"};
  const auto sent = [&] { return *membership::DecodeIntroduction(EncodeIntroduction(told)); };
  Standing standing = Interpret(Make(kListed, "auto"), sent());
  EXPECT_EQ(standing.kind, Kind::kWait);
  EXPECT_EQ(standing.why, "no leader");
  told.offer = membership::Offer{NodeId(9), ""};
  standing = Interpret(Make(kListed, "auto"), sent());
  ASSERT_TRUE(standing.place && standing.certain);
  EXPECT_EQ(standing.place->self, NodeId(9));
}

class Founding : public ::testing::Test {
 protected:
  // As a member answers that knows no names yet.
  membership::Introduction Blank(bool begun) const {
    membership::Introduction told{config_.cluster, config_.initial_cluster, {}, begun};
    for (membership::Member& m : told.first_members) m.name.clear();
    told.members = told.first_members;
    return told;
  }

  const std::string three_ = kListed + ",other=http://10.0.0.2:1";
  config::Config config_ = Make(three_, "new");
};

TEST_F(Founding, TheClusterBeginsWhenAllLogsAreEmpty) {
  EXPECT_EQ(Interpret(config_, Blank(false)).kind, Kind::kFounder);
  EXPECT_EQ(Interpret(Make(three_, "auto"), Blank(false)).kind, Kind::kFounder);
  EXPECT_EQ(Interpret(Make(three_, "existing"), Blank(false)).kind, Kind::kUnknown);
}

TEST_F(Founding, ALateFirstMemberIsNotRefused) {
  EXPECT_EQ(Interpret(config_, Blank(true)).kind, Kind::kLate);
}

// Its id is used up, also if another member still lists it.
TEST_F(Founding, ARemovedMemberWaitsToBeAdded) {
  membership::Introduction told = Blank(true);
  std::erase_if(told.members, [&](const auto& m) { return m.id == config_.self; });
  told.members.front().name = "old";
  const Standing standing = Interpret(config_, told);
  EXPECT_EQ(standing.used, config_.self);
  EXPECT_THAT(standing.why, AllOf(HasSubstr("was removed"), HasSubstr("cairn member add new")));
}

// Neither of two is a majority alone. If the other one is at work, this one has voted for it.
TEST_F(Founding, NeitherOfTwoBeginsWithoutTheOther) {
  config_ = Make(kListed, "new");
  EXPECT_EQ(Interpret(config_, Blank(false)).kind, Kind::kFounder);
  EXPECT_EQ(Interpret(config_, Blank(true)).used, config_.self);
}

// One that has begun nothing may be the one that is wrong.
TEST_F(Founding, NoNewClusterBeginsWithMembersOfAnother) {
  membership::Introduction told = Blank(false);
  told.cluster = ClusterId(7);
  EXPECT_EQ(Interpret(config_, told).kind, Kind::kUnknown);
  told.begun = true;
  EXPECT_EQ(Interpret(config_, told).kind, Kind::kWait);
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

TEST_F(BelongingTest, TheSurvivorOfSeveralFoundersAsksToo) {
  identity_.first_members.push_back({NodeId(10), "lost", {"http://localhost:4"}, {}});
  EXPECT_TRUE(MayBelongElsewhere(config_, identity_));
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
