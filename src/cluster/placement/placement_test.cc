#include <gtest/gtest.h>

#include <set>

#include "src/cluster/placement/map_records.h"
#include "src/cluster/placement/planner.h"
#include "src/store/mvcc/store_harness.h"

namespace cairn::placement::placement_test {

constexpr GroupId kGroup{2};

Placement On(std::initializer_list<uint64_t> ids) {
  Placement placement;
  for (const uint64_t id : ids) placement.members.emplace_back(id);
  return placement;
}

// A cluster of the members 1 to 5, with one store on the first three.
class PlacementTest : public ::testing::Test {
 protected:
  PlacementTest() {
    mvcc::WriteTxn& txn = store_.store().Begin(store_.next());
    for (uint64_t id = 1; id <= 5; ++id) {
      membership::Member member;
      member.id = NodeId(id);
      cluster_.Save(txn, member);
      version::Versions::Publish(txn, member.id, speaks_);
    }
    txn.Commit();
    EXPECT_TRUE(Apply(Create{"a", "etcd", On({1, 2, 3})}).ok());
  }

  Result<StoreRecord> Apply(const MapCommand& command) {
    mvcc::WriteTxn& txn = store_.store().Begin(store_.next());
    Result<StoreRecord> record = records_.Apply(command, cluster_, txn);
    txn.Commit();
    return record;
  }
  Status MayRemove(uint64_t id) {
    return CheckStoresSurvive(records_.Read(), cluster_, NodeId(id), reachable_);
  }
  Placement Choose(uint32_t copies, const Placement& present = {}) {
    Random random(1);
    const version::Versions versions(store_.store(), speaks_);
    return Planner(records_.Read(), cluster_, versions, reachable_, random, zone_of_)
        .Choose(copies, present.members);
  }

  const version::Range speaks_{version::kFirst, version::kManyGroups};
  mvcc::StoreHarness store_{1};
  membership::Cluster cluster_{ClusterId(7), store_.store(), {}};
  MapRecords records_{store_.store()};
  std::set<uint64_t> down_;
  ZoneOf zone_of_;
  const std::function<bool(NodeId)> reachable_ = [this](NodeId id) {
    return !down_.contains(id.value);
  };
};

TEST_F(PlacementTest, ThePlannerPrefersPresentThenReachableThenEmptyMembers) {
  EXPECT_EQ(Choose(2), On({4, 5}));
  down_ = {1, 4};
  EXPECT_EQ(Choose(3), On({2, 3, 5}));
  EXPECT_EQ(Choose(2, On({1})), On({1, 5}));
  EXPECT_EQ(Choose(kEverywhere), On({1, 2, 3, 4, 5}));
}

TEST_F(PlacementTest, ZonesCountMoreThanEmptyMembers) {
  zone_of_ = [](NodeId id) { return id.value > 2 ? "shared" : ""; };
  EXPECT_EQ(Choose(3, On({4})), On({1, 2, 4}));
  EXPECT_EQ(Choose(4, On({4})), On({1, 2, 4, 5}));
}

TEST_F(PlacementTest, ARootTakesThePlaceOfAPlainStoreOnce) {
  ASSERT_TRUE(Apply(SetQuota{kGroup, 99}).ok());
  const uint64_t generation = Apply(Move{kGroup, 0, On({4})})->generation;
  EXPECT_FALSE(Apply(MakeSharded{kGroup}).ok());
  ASSERT_TRUE(Apply(Settle{kGroup, generation}).ok());
  const StoreRecord root = *Apply(MakeSharded{kGroup});
  EXPECT_EQ(root.began_in(), kGroup);
  EXPECT_EQ(root.first, On({4}));
  EXPECT_EQ(root.quota_bytes, 99);
  EXPECT_TRUE(Apply(MakeSharded{kGroup}).ok() && Apply(MakeSharded{root.group}).ok());
  const StoreMap map = records_.Read();
  EXPECT_EQ(map.all().size(), 2u);
  EXPECT_EQ(*map.Find("a"), root);
  EXPECT_EQ(map.Find("a.0")->owner, root.group);
}

TEST_F(PlacementTest, ALateChangeOfAPlainStoreLeavesItsShardAlone) {
  ASSERT_TRUE(Apply(MakeSharded{kGroup}).ok());
  const std::string before = EncodeMap(records_.Read());
  for (const MapCommand& late : std::vector<MapCommand>{
           Remove{kGroup, "a"}, SetQuota{kGroup, 9, "a"}, SetBalanced{kGroup, true, "a"},
           SetPort{kGroup, 2401, "a"}, Move{kGroup, 0, On({4}), 1, "a"}}) {
    EXPECT_EQ(Apply(DecodeMapCommand(EncodeMapCommand(late)).value())->name, "a.0");
    EXPECT_EQ(EncodeMap(records_.Read()), before);
  }
  EXPECT_EQ(Apply(Move{kGroup, 0, On({4}), 1, "a.0"})->wanted, On({4}));
}

TEST_F(PlacementTest, APortBelongsToOneWholeStore) {
  const GroupId other = Apply(Create{"b", "etcd", On({1})})->group;
  const GroupId tree = Apply(Create{"zookeeper", "zookeeper", On({1})})->group;
  ASSERT_TRUE(Apply(DecodeMapCommand(EncodeMapCommand(SetPort{kGroup, 2401})).value()).ok());
  EXPECT_TRUE(Apply(SetPort{kGroup, 2401}).ok()) << "a repetition";
  EXPECT_EQ(Apply(SetPort{other, 2401}).status().code(), StatusCode::kAlreadyExists);
  EXPECT_EQ(Apply(SetPort{tree, 2402}).status().code(), StatusCode::kInvalidArgument);
  EXPECT_EQ(EncodeRecord(*Apply(SetPort{other, 0})).front(), 1) << "as before there were ports";

  const GroupId root = Apply(MakeSharded{kGroup})->group;
  EXPECT_EQ(records_.Read().Find("a")->port, 2401);
  EXPECT_EQ(records_.Read().Find("a.0")->port, 0);
  ASSERT_TRUE(Apply(Remove{root}).ok());
  EXPECT_TRUE(Apply(SetPort{other, 2401}).ok());
}

TEST_F(PlacementTest, AReseededStoreIsANewGroupWithTheOldSettings) {
  ASSERT_TRUE(Apply(SetQuota{kGroup, 99}).ok() && Apply(SetPort{kGroup, 2401}).ok());
  ASSERT_TRUE(Apply(Move{kGroup, 0, On({2, 4}), 2}).ok());
  const Reseed reseed{kGroup, On({5}), 7};
  const StoreRecord expected{.group = GroupId(3),
                             .name = "a",
                             .kind = "etcd",
                             .first = On({5}),
                             .seed = 7,
                             .quota_bytes = 99,
                             .copies = 2,
                             .wanted = On({5}),
                             .holders = {NodeId(5)},
                             .port = 2401};
  EXPECT_EQ(*Apply(DecodeMapCommand(EncodeMapCommand(reseed)).value()), expected);
  EXPECT_EQ(Apply(reseed).status().code(), StatusCode::kNotFound) << "a late copy spares the data";
  EXPECT_EQ(records_.Read().all().size(), 1u);
  EXPECT_EQ(*records_.Read().Find("a"), expected);

  const GroupId root = Apply(MakeSharded{expected.group})->group;
  EXPECT_FALSE(Apply(Reseed{root, On({5}), 9}).ok());
  EXPECT_FALSE(Apply(Reseed{expected.group, On({5}), 9}).ok());
}

TEST_F(PlacementTest, StepsOfAnEarlierMoveAreRefused) {
  const uint64_t earlier = Apply(Move{kGroup, 0, On({4})})->generation;
  const uint64_t later = Apply(Move{kGroup, 0, On({4, 5})})->generation;
  EXPECT_FALSE(Apply(Announce{kGroup, earlier, NodeId(4)}).ok());
  EXPECT_FALSE(Apply(Settle{kGroup, earlier}).ok());
  EXPECT_FALSE(Apply(Move{kGroup, earlier, On({1})}).ok());
  EXPECT_EQ(Apply(Announce{kGroup, later, NodeId(5)})->holders, On({1, 2, 3, 5}).members);
  EXPECT_EQ(Apply(Settle{kGroup, later})->holders, On({4, 5}).members);
}

TEST_F(PlacementTest, AShardedStoreComesAndGoesWithItsShards) {
  const Create create{.name = "s",
                      .kind = "sharded",
                      .first = On({1}),
                      .origin = "how",
                      .shards = {On({2}), On({3, 4})}};
  const GroupId root = Apply(*DecodeMapCommand(EncodeMapCommand(create)))->group;
  const Create third{.name = "s.3", .kind = "shard", .first = On({5}), .owner = root};
  EXPECT_TRUE(Apply(third).ok());
  EXPECT_FALSE(Apply(Create{"s.4", "etcd", On({5})}).ok()) << "only a shard has such a name";
  const StoreMap map = records_.Read();
  EXPECT_EQ(map.Find(root)->origin, "how");
  EXPECT_EQ(map.Find("s.2")->group.value, root.value + 2);
  EXPECT_EQ(map.Find("s.2")->wanted, On({3, 4}));
  EXPECT_EQ(EncodeRecord(*map.Find("a")).front(), 1) << "released members must read it";

  ASSERT_TRUE(Apply(Remove{root}).ok());
  EXPECT_EQ(records_.Read().all().size(), 1u);
  ASSERT_TRUE(Apply(create).ok());
  EXPECT_EQ(Apply(third).status().code(), StatusCode::kNotFound) << "it is of the earlier store";
}

// The cluster could spare both members, but the store cannot.
TEST_F(PlacementTest, AMemberStaysWhileAnotherOneOfItsStoreIsDown) {
  EXPECT_TRUE(MayRemove(2).ok());
  down_ = {1};
  EXPECT_TRUE(MayRemove(2).message().ends_with("members that are down"));
  EXPECT_TRUE(MayRemove(1).ok() && MayRemove(4).ok());
}

TEST_F(PlacementTest, NobodyIsToldToWaitForAMoveToTheMemberThatShouldLeave) {
  const uint64_t generation = Apply(Move{kGroup, 0, On({4})})->generation;
  ASSERT_TRUE(Apply(Announce{kGroup, generation, NodeId(4)}).ok());
  EXPECT_TRUE(MayRemove(1).message().ends_with("wait until its move has ended"));
  EXPECT_TRUE(MayRemove(4).message().ends_with("(cairn store move), or remove it"));
}

}  // namespace cairn::placement::placement_test
