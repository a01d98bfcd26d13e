#include "src/cluster/apply/site.h"

#include <gtest/gtest.h>

#include "src/cluster/apply/fence.h"
#include "src/cluster/placement/map_commands.h"
#include "src/store/mvcc/store_harness.h"

namespace cairn::apply::site_test {

class SiteTest : public ::testing::Test {
 protected:
  static constexpr uint64_t kIdentity = 6;

  SiteTest() { versions_.Follow(kSites); }
  SiteRecord Site(uint64_t identity = kIdentity) { return ReadSite(stores_.store(), identity); }
  Status Apply(const SiteRecord& next) {
    Context context(stores_.store(), stores_.next(), ClusterId(1), NodeId(1), true, 1, 1, stats_);
    Status status = applier_.Apply(context, command::Kind::kSite, codec::Encode(next)).status();
    if (context.begun()) context.txn().Commit();
    return status;
  }
  bool RefusesStore(const std::string& name, const std::string& kind) {
    const placement::Create create{.name = name, .kind = kind, .first = {{NodeId(1)}}};
    return FenceRefuses(alarms_, command::Kind::kStoreMap, placement::EncodeMapCommand(create));
  }

  mvcc::StoreHarness stores_{1};
  Stats stats_;
  alarm::Alarms alarms_{stores_.store()};
  version::Versions versions_{stores_.store(), {version::kFirst, kSites}};
  SiteApplier applier_{versions_, alarms_, std::make_unique<UnknownApplier>()};
};

TEST_F(SiteTest, TheRecordAndTheFirstGroupsFenceChangeInOneEntry) {
  const SiteRecord hand_over = Site().Become(SiteRole::kHandingOver);
  ASSERT_EQ(Apply(hand_over), OkStatus());
  EXPECT_NE(FencedError(alarms_).message().find("hands over"), std::string::npos);
  EXPECT_TRUE(AlarmsToDisarm(alarms_).empty());
  ASSERT_EQ(Apply(Site().Become(SiteRole::kActive)), OkStatus());
  EXPECT_FALSE(IsFenced(stores_.store()));
  EXPECT_EQ(Apply(hand_over).code(), StatusCode::kAborted) << "a late copy of an old command";
  EXPECT_NE(Site().Become(SiteRole::kHandingOver).fence, hand_over.fence);
}

TEST_F(SiteTest, TheFenceKeepsThePortAndTheStateOfAStore) {
  ASSERT_EQ(Apply(Site().Become(SiteRole::kHandingOver)), OkStatus());
  for (const placement::MapCommand& change : std::vector<placement::MapCommand>{
           placement::SetPort{GroupId(2), 2401}, placement::Reseed{GroupId(2), {{NodeId(1)}}, 1}}) {
    EXPECT_TRUE(
        FenceRefuses(alarms_, command::Kind::kStoreMap, placement::EncodeMapCommand(change)));
  }
}

TEST_F(SiteTest, ARestoredRecordDoesNotCount) {
  ASSERT_EQ(Apply(Site().Become(SiteRole::kHandingOver)), OkStatus());
  EXPECT_EQ(Site(8).role, SiteRole::kActive);
  EXPECT_EQ(Site(8).fence, NodeId());
  EXPECT_EQ(Apply(Site(8).Become(SiteRole::kStandby)), OkStatus());
}

TEST_F(SiteTest, OnlyAStandbyGetsTheStoresOfServices) {
  ASSERT_EQ(Apply(Site().Become(SiteRole::kStandby)), OkStatus());
  EXPECT_FALSE(RefusesStore("files", "files"));
  EXPECT_TRUE(RefusesStore("shop", "etcd"));
  EXPECT_TRUE(FenceRefuses(alarms_, command::Kind::kUserChangePassword, ""));
  EXPECT_FALSE(FenceRefuses(alarms_, command::Kind::kMemberAdd, ""));
  ASSERT_EQ(Apply(Site().Become(SiteRole::kHandingOver)), OkStatus());
  EXPECT_TRUE(RefusesStore("zookeeper", "zookeeper")) << "its writes would miss the last backup";
}

}  // namespace cairn::apply::site_test
