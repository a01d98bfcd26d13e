#include "src/operations/setup/join_plan.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

namespace cairn::setup {
namespace {

using testing::HasSubstr;
using testing::StartsWith;

class JoinPlanTest : public testing::Test {
 protected:
  void HaveKeys() {
    facts_.part.has_certificates = true;
    facts_.part.authorities = "ours";
  }

  datadir::Identity& HaveData() {
    facts_.has_member_data = true;
    datadir::Identity& identity = facts_.identity.emplace();
    identity.cluster = ClusterId(1);
    identity.self = NodeId(7);
    identity.noted_alone = true;
    return identity;
  }

  static JoinPlan Accepted(const Result<JoinPlan>& plan) {
    EXPECT_TRUE(plan.ok()) << plan.status().message();
    return plan.ok() ? *plan : JoinPlan();
  }
  JoinPlan InitPlan() const { return Accepted(PlanInit(facts_)); }
  std::string InitRefusal() const { return PlanInit(facts_).status().message(); }
  std::string JoinRefusal() const { return PlanJoin(facts_, token_).status().message(); }

  JoinFacts facts_{.part = {Layout("", pki::Role::kMember)},
                   .worker = {Layout("", pki::Role::kWorker)}};
  pki::JoinToken token_{{}, 1, "m1", "ours", "secret"};
};

TEST_F(JoinPlanTest, AWorkerNeedsBubblewrap) {
  EXPECT_TRUE(InitPlan().adds_worker);
  facts_.has_bubblewrap = false;
  EXPECT_FALSE(InitPlan().adds_worker);
  EXPECT_TRUE(InitPlan().misses_bubblewrap);
  facts_.wants_worker = false;
  EXPECT_FALSE(InitPlan().misses_bubblewrap);
}

TEST_F(JoinPlanTest, OnlyANewClusterGetsCompaction) {
  EXPECT_EQ(FirstSettings(InitPlan(), 0, "").size(), 1U);
  EXPECT_FALSE(InitPlan().kept_member.has_value());
  HaveData();  // from a restore
  EXPECT_TRUE(InitPlan().kept_member == NodeId(7));
  EXPECT_TRUE(FirstSettings(InitPlan(), 0, "").empty());
  EXPECT_EQ(FirstSettings(InitPlan(), 0, "20s").at(0).values.at("certificate-lifetime"), "20s");
  facts_.marked_as_new = true;  // from an interrupted command
  EXPECT_EQ(FirstSettings(InitPlan(), 0, "").at(0).values.count("auto-compaction-retention"), 1U);
}

TEST_F(JoinPlanTest, InitMakesNoNewAuthoritiesForMembersOrClientsThatHaveOthers) {
  HaveData().noted_alone = false;
  facts_.trusted = "ours";
  EXPECT_THAT(InitRefusal(), StartsWith("/var/lib/cairn/data is of a cluster with other members"));
  HaveData();
  EXPECT_THAT(InitRefusal(), StartsWith("/etc/cairn/ca.pem is of another cluster"));
  HaveKeys();
  EXPECT_EQ(InitRefusal(), "");
}

TEST_F(JoinPlanTest, ARepeatedCommandOnlyStartsTheMember) {
  HaveKeys();
  facts_.part.finished = true;
  for (const JoinPlan& plan : {InitPlan(), Accepted(PlanJoin(facts_, token_))}) {
    EXPECT_TRUE(plan.only_starts);
    EXPECT_FALSE(plan.adds_worker);
  }
  HaveData().removed = true;
  EXPECT_THAT(InitRefusal(), HasSubstr("was removed"));
  EXPECT_THAT(JoinRefusal(), HasSubstr("was removed"));
}

TEST_F(JoinPlanTest, AMemberFromBeforeARestoreDoesNotStartAgain) {
  HaveKeys();
  HaveData();
  facts_.part.finished = true;
  token_.cluster = 2;
  EXPECT_THAT(JoinRefusal(), HasSubstr("from before a restore"));
}

TEST_F(JoinPlanTest, AnInterruptedJoinGoesOnOnlyWithItsClusterAndWithoutData) {
  HaveKeys();
  facts_.trusted = "ours";
  EXPECT_FALSE(Accepted(PlanJoin(facts_, token_)).only_starts);
  facts_.has_member_data = true;
  EXPECT_THAT(JoinRefusal(), HasSubstr("the data of an earlier member"));
  token_.fingerprint = "theirs";
  EXPECT_THAT(JoinRefusal(), HasSubstr("is of another cluster"));
}

TEST_F(JoinPlanTest, ANodeKnowsItsClusterByItsIdOrItsAuthorities) {
  facts_.part = {.layout = Layout("", pki::Role::kDataNode), .finished = true};
  HaveKeys();
  facts_.part.cluster_of_token = 2;
  const JoinPlan plan = Accepted(PlanJoin(facts_, token_));
  EXPECT_FALSE(plan.only_starts || plan.adds_worker);
  token_.fingerprint = "replaced";
  EXPECT_THAT(JoinRefusal(), StartsWith("/var/lib/cairn-data-node/pki/ca.pem is of another"));
  token_.cluster = 2;
  EXPECT_EQ(JoinRefusal(), "");
}

TEST_F(JoinPlanTest, ForeignSettingsAndAnInterruptedLeaveComeFirst) {
  facts_.worker.has_token = true;
  EXPECT_THAT(InitRefusal(), StartsWith("/etc/cairn/worker.token is from another installation"));
  facts_.part.finished = true;
  EXPECT_THAT(JoinRefusal(), StartsWith("/etc/cairn.yml is from another installation"));
  facts_.is_leaving = true;
  EXPECT_THAT(InitRefusal(), StartsWith("`cairn leave` was interrupted"));
}

}  // namespace
}  // namespace cairn::setup
