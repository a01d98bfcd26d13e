#include "src/cluster/monitor/stores.h"

#include <gtest/gtest.h>

#include <deque>
#include <string>
#include <vector>

#include "src/cluster/monitor/store_ports.h"

namespace cairn::monitor::stores_test {

struct Says {
  uint64_t term, leader;
  bool ready = true;
};

// A store on the members 1 to 3. Those that say nothing are down.
cairnpb::Store StoreWhere(const std::vector<Says>& says, const std::string& kind = "etcd") {
  Observation seen;
  seen.stores.push_back({GroupId(2), "shop", kind, {NodeId(1), NodeId(2), NodeId(3)}});
  std::deque<cairnpb::Vitals> vitals;
  std::map<NodeId, Holder> members;
  for (const Says& each : says) {
    cairnpb::Vitals::Copy& copy = *vitals.emplace_back().add_copies();
    copy.set_group(2);
    copy.set_term(each.term);
    copy.set_leader(each.leader);
    copy.set_ready(each.ready);
    members[NodeId(vitals.size())] = {std::to_string(vitals.size()), true, &vitals.back()};
  }
  cairnpb::Report report;
  DescribeStores(seen, members, &report);
  return report.stores(0);
}

TEST(Stores, AHandoverDoesNotLookLikeALostLeader) {
  const cairnpb::Store store = StoreWhere({{6, 2}, {5, 1}, {5, 1}});
  EXPECT_EQ(store.state(), cairnpb::Store::OK);
  EXPECT_EQ(store.leader(), "2");
}

TEST(Stores, AMemberThatIsDownOrHasSteppedDownDoesNotLead) {
  EXPECT_EQ(StoreWhere({{5, 3}, {5, 3}}).state(), cairnpb::Store::NO_LEADER);
  EXPECT_EQ(StoreWhere({{5, 3}, {5, 3}, {5, 0}}).state(), cairnpb::Store::NO_LEADER);
}

TEST(Stores, ACopyThatIsDownOrNotReadyDegradesItsStore) {
  EXPECT_EQ(StoreWhere({{5, 1}, {5, 1}}).state(), cairnpb::Store::DEGRADED);
  EXPECT_EQ(StoreWhere({{5, 1}, {5, 1}, {5, 1, false}}).state(), cairnpb::Store::DEGRADED);
}

TEST(Stores, AMoveIsHeldUpOnlyByBrokenCopiesThatItNeeds) {
  using Names = std::vector<std::string>;
  EXPECT_EQ(MembersHoldingUp(StoreWhere({{5, 1}, {5, 1, false}})), Names());
  cairnpb::Store store = StoreWhere({{5, 1}, {5, 1}});
  EXPECT_EQ(MembersHoldingUp(store), Names{"3"});
  store.mutable_copies(2)->set_leaves(true);
  EXPECT_EQ(MembersHoldingUp(store), Names());
  EXPECT_EQ(MembersHoldingUp(StoreWhere({{5, 0, false}})), (Names{"2", "3"}));
}

TEST(Stores, AMemberThatHasStoppedOpensNoCopy) {
  Observation seen;
  seen.stores.push_back({GroupId(2), "shop", "etcd", {NodeId(1)}});
  cairnpb::Vitals vitals;
  vitals.set_stopped("the disk is full");
  cairnpb::Report report;
  DescribeStores(seen, {{NodeId(1), {"m1", true, &vitals}}}, &report);
  EXPECT_EQ(MembersHoldingUp(report.stores(0)), std::vector<std::string>{"m1"});
}

TEST(Stores, AStoreHasItsQuotaBeforeAnyCopyHasOpened) {
  Observation seen;
  seen.stores.push_back({GroupId(2), "shop", "etcd", {NodeId(1)}});
  seen.stores.back().quota_bytes = 1 << 30;
  const cairnpb::Vitals vitals;
  cairnpb::Report report;
  DescribeStores(seen, {{NodeId(1), {"m1", true, &vitals}}}, &report);
  EXPECT_EQ(report.stores(0).quota_bytes(), 1 << 30);
}

TEST(Stores, AShardedStoreWithoutShardsIsNotWell) {
  EXPECT_EQ(StoreWhere({{5, 1}, {5, 1}, {5, 1}}, "sharded").state(), cairnpb::Store::DEGRADED);
}

struct Listens {
  std::string machine;
  uint32_t port;
  std::string failure = {};
  std::string url = "http://host:2401";
};

// The states of the members' listeners, and the warnings, for a store with the port 2401.
std::string PortWhere(const std::vector<Listens>& all) {
  Observation seen;
  seen.stores.push_back({GroupId(2), "shop", "etcd", {NodeId(1)}});
  seen.stores.back().port = 2401;
  std::deque<cairnpb::Vitals> vitals;
  std::map<NodeId, Holder> members;
  for (const Listens& each : all) {
    cairnpb::Vitals::StorePort& told = *vitals.emplace_back().add_store_ports();
    told.set_store("shop");
    told.set_port(each.port);
    told.set_failure(each.failure);
    told.add_client_urls(each.url);
    membership::Member& member = seen.members.emplace_back();
    member.id = NodeId(vitals.size());
    member.peer_urls = {"http://" + each.machine + ":" + std::to_string(vitals.size())};
    members[member.id] = {"m" + std::to_string(vitals.size()), true, &vitals.back()};
  }
  cairnpb::Report report;
  DescribeStores(seen, members, &report);
  std::string text;
  for (const cairnpb::Store::Listener& listener : report.stores(0).listeners())
    text += cairnpb::Store::Listener::State_Name(listener.state()) + " ";
  Findings found;
  CheckStorePorts(report, found);
  for (const Finding& finding : found) text += finding.what;
  return text;
}

TEST(Stores, APortThatIsTakenIsAWarningUnlessAMemberOnThatMachineHasIt) {
  const std::string warning = "OPEN FAILED m2 cannot open the port 2401 of the store shop: taken.";
  EXPECT_EQ(PortWhere({{"a", 2401}, {"b", 2401, "taken"}}), warning);
  EXPECT_EQ(PortWhere({{"a", 2401}, {"a", 2401, "taken"}}), "OPEN SHARED ");
  EXPECT_EQ(PortWhere({{"a", 2401, "", "http://flag:7"}, {"a", 2401, "taken"}}), warning);
  EXPECT_EQ(PortWhere({{"a", 2400}, {"a", 2401, "taken"}}), "OPENING OPENING ");
}

}  // namespace cairn::monitor::stores_test
