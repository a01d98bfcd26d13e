#include "src/operations/disks/operator_calls.h"

#include <gtest/gtest.h>

#include <optional>
#include <string>
#include <vector>

#include "src/objects/node/node_harness.h"
#include "src/operations/disks/calls.h"
#include "src/operations/disks/disk_orders.h"

namespace cairn::objects::operator_calls_test {
namespace {

class OperatorCallsTest : public testing::Test, public NodesBase {
 protected:
  OperatorCallsTest() : NodesBase(1, /*members=*/1) {}

  Status Call(const frontend::CallSpec& call) {
    env::Executor& executor = *hosts_[0]->process();
    frontend::CallTable table(executor, [] { return true; });
    OperatorCalls served(*nodes_[0], table, resume_checks_);
    std::optional<Status> outcome;
    executor.Post([&] {
      table.Invoke(call.path, "", executor.Now() + env::seconds(5),
                   [&](const Result<std::string>& answer) { outcome = answer.status(); });
    });
    EXPECT_TRUE(Until([&] { return outcome.has_value(); }));
    return outcome.value_or(Status(StatusCode::kUnknown, "no answer"));
  }

  OperatorCalls::ResumeChecks resume_checks_;
};

TEST_F(OperatorCallsTest, ResumeWaitsForEachTenantsConsent) {
  ASSERT_TRUE(StartNodes());
  std::vector<Status> verdicts = {OkStatus(), {StatusCode::kFailedPrecondition, "not claimed"}};
  for (const Status& verdict : verdicts) {
    resume_checks_.emplace_back([this, &verdict](env::Time, const auto& done) {
      hosts_[0]->process()->Post([&verdict, done] { done(verdict); });
    });
  }
  EXPECT_EQ(Call(calls::kResume), verdicts[1]);
  verdicts[1] = OkStatus();
  EXPECT_EQ(Call(calls::kResume), OkStatus());
}

TEST_F(OperatorCallsTest, AlarmsCanBeEndedOnAMemberThatHasStartedUnderThem) {
  ASSERT_TRUE(StartNodes());
  for (const NodeId member : {NodeId(1), NodeId(2)}) {
    const auto raise = [member](const Writer& writer, auto done) {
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
  Figures figures;
  std::vector<pb::NodeRecord> nodes;
  uint64_t id = 0;
  for (const char* name : {"a", "b"}) {
    pb::NodeRecord& node = nodes.emplace_back();
    node.set_name(name);
    node.set_shares_machines(true);
    for (int i = 0; i < 3; ++i) {
      pb::DiskRecord& disk = *node.add_disks();
      disk.set_id(++id);
      disk.set_state(pb::DiskRecord::UP);
    }
  }
  nodes[0].set_disk_copies(3);
  figures.nodes = NodeRecords(nodes);
  figures.wanted_copies = 3;
  diskspb::Choice choice;
  choice.set_node("b");
  EXPECT_EQ(OrderDrain(figures, choice).status().code(), StatusCode::kFailedPrecondition);
  choice.set_fewer_copies(true);
  EXPECT_TRUE(OrderDrain(figures, choice).ok());
}

TEST(DiskOrders, TheOnlyMachineNeedsConsentToKeepFewerCopies) {
  pb::NodeRecord node;
  node.set_name("a");
  node.set_shares_machines(true);
  node.set_disk_copies(2);
  for (const uint64_t id : {1, 2}) {
    pb::DiskRecord& disk = *node.add_disks();
    disk.set_id(id);
    disk.set_path("/disk" + std::to_string(id));
    disk.set_state(pb::DiskRecord::UP);
  }
  Figures figures;
  figures.nodes = NodeRecords(std::vector{node});
  figures.wanted_copies = 2;
  diskspb::Choice choice;
  choice.set_node("a");
  choice.set_path("/disk2");
  EXPECT_EQ(OrderDrain(figures, choice).status().code(), StatusCode::kFailedPrecondition);
  choice.set_fewer_copies(true);
  EXPECT_TRUE(OrderDrain(figures, choice).ok());
}

}  // namespace
}  // namespace cairn::objects::operator_calls_test
