#include "src/services/s3/wiring/operator_calls.h"

#include <gtest/gtest.h>

#include <algorithm>
#include <optional>
#include <string>
#include <vector>

#include "src/objects/node/node_harness.h"
#include "src/services/s3/wiring/calls.h"
#include "src/services/s3/wiring/disk_orders.h"

namespace cairn::s3::operator_calls_test {
namespace {

class OperatorCallsTest : public testing::Test, public objects::NodesBase {
 protected:
  OperatorCallsTest() : NodesBase(1, /*members=*/1) {}

  Status Call(const std::string& path) {
    env::Executor& executor = *hosts_[0]->process();
    OperatorCalls served(executor, *processes_[0], *nodes_[0]);
    const std::vector<frontend::RootCall> all = served.All();
    std::optional<Status> outcome;
    executor.Post([&] {
      std::ranges::find(all, path, &frontend::RootCall::path)
          ->handler("", executor.Now() + env::seconds(5),
                    [&](const Result<std::string>& answer) { outcome = answer.status(); });
    });
    EXPECT_TRUE(Until([&] { return outcome.has_value(); }));
    return outcome.value_or(Status(StatusCode::kUnknown, "no answer"));
  }
};

TEST_F(OperatorCallsTest, AlarmsCanBeEndedOnAMemberThatHasStartedUnderThem) {
  ASSERT_TRUE(StartNodes());
  for (const NodeId member : {NodeId(1), NodeId(2)}) {
    const auto raise = [member](const objects::Writer& writer, auto done) {
      writer.client.Propose(alarm::RaiseCommand({alarm::Type::kCorrupt, member}), std::move(done));
    };
    ASSERT_TRUE(Await<std::string>(0, raise).ok());
  }
  Kill(0);
  StartNode(0);
  world_.RunFor(env::seconds(5));
  EXPECT_EQ(Call(calls::kFigures).code(), StatusCode::kUnavailable);
  EXPECT_EQ(Call(calls::kDisarm), OkStatus());
  ASSERT_TRUE(Until([&] { return StoreOf(0) != nullptr; }));
  EXPECT_EQ(Call(calls::kFigures), OkStatus());
}

TEST(DiskOrders, DrainingTheSecondMachineNeedsConsentEvenIfAllCopiesStay) {
  objects::Figures figures;
  std::vector<objects::pb::NodeRecord> nodes;
  uint64_t id = 0;
  for (const char* name : {"a", "b"}) {
    objects::pb::NodeRecord& node = nodes.emplace_back();
    node.set_name(name);
    node.set_shares_machines(true);
    for (int i = 0; i < 3; ++i) {
      objects::pb::DiskRecord& disk = *node.add_disks();
      disk.set_id(++id);
      disk.set_state(objects::pb::DiskRecord::UP);
    }
  }
  nodes[0].set_disk_copies(3);
  figures.nodes = objects::NodeRecords(nodes);
  figures.wanted_copies = 3;
  diskspb::Choice choice;
  choice.set_node("b");
  EXPECT_EQ(OrderDrain(figures, choice).status().code(), StatusCode::kFailedPrecondition);
  choice.set_fewer_copies(true);
  EXPECT_TRUE(OrderDrain(figures, choice).ok());
}

}  // namespace
}  // namespace cairn::s3::operator_calls_test
