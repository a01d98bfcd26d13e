#include "src/objects/backup/refill_plan.h"

#include <gtest/gtest.h>

#include <string>
#include <vector>

#include "src/objects/ledger/stripes.h"

namespace cairn::objects::refill_plan_test {
namespace {

constexpr uint64_t kDiskBytes = 1 << 30;

// Six old machines had one disk each, and stripes of 4+2. The new ones have other names.
class RefillPlanTest : public testing::Test {
 protected:
  RefillPlanTest() {
    *state_.mutable_coding() = UsualCoding();
    extent_.set_sealed(true);
    extent_.set_references(1);
    extent_.mutable_stripe()->set_scheme(Scheme{4, 2}.code());
  }

  // `fill`: how full the old disks were, in percent.
  std::string Plan(int new_machines, uint64_t fill, BlockRange live = {0, kExtentBlocks}) {
    std::vector<pb::NodeRecord> nodes;
    for (int i = 0; i < new_machines + 6; ++i) {
      pb::NodeRecord& node = nodes.emplace_back();
      node.set_name(std::string(1, static_cast<char>('a' + i)));
      node.set_zone(node.name());
      pb::DiskRecord& disk = *node.add_disks();
      disk.set_id(i + 1);
      disk.set_free_bytes(kDiskBytes);
      disk.set_state(i < new_machines ? pb::DiskRecord::UP : pb::DiskRecord::AWAY);
    }
    state_.set_named_bytes(4 * kDiskBytes * fill / 100);
    const Result<RefillPlan> plan =
        RefillPlanner(state_, NodeRecords(std::move(nodes))).Plan(extent_, {&live, 1});
    if (!plan.ok()) return plan.status().code() == StatusCode::kUnavailable ? "wait" : "error";
    EXPECT_EQ(plan->disks.size(), plan->scheme.width());
    return plan->scheme.coded() ? plan->scheme.name() : "copy";
  }

  pb::LedgerState state_;
  pb::ExtentRecord extent_;
};

TEST_F(RefillPlanTest, AStripeWaitsForItsMachinesOnlyIfTheOthersWouldFill) {
  for (const uint64_t fill : {10, 80}) EXPECT_EQ(Plan(6, fill), "4+2");
  for (const int machines : {1, 3, 5}) {
    EXPECT_EQ(Plan(machines, 10), "copy");
    EXPECT_EQ(Plan(machines, 80), "wait");
  }
  EXPECT_EQ(Plan(5, 50), "2+2");
  state_.mutable_coding()->set_on(false);
  EXPECT_EQ(Plan(3, 80), "copy");
}

TEST_F(RefillPlanTest, CopiesStayWhereAStripeSavesNothingOrIsNotKnown) {
  EXPECT_EQ(Plan(6, 80, {0, 64}), "copy");
  extent_.set_grows(true);
  EXPECT_EQ(Plan(6, 80), "copy");
}

}  // namespace
}  // namespace cairn::objects::refill_plan_test
