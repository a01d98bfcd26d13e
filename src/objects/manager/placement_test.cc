// Repair and coding while machines are few, lost or full.
#include "src/objects/ledger/stripes.h"
#include "src/objects/manager/manager_harness.h"
#include "src/objects/manager/move_plan.h"

namespace cairn::objects::placement_test {

// Machine m has the disks 10 m, 10 m + 1, and so on.
class PlacementTest : public ManagerTest {
 protected:
  PlacementTest() : ManagerTest(0, /*shares_machines=*/false) {}
  ~PlacementTest() override {
    log::SetSink([](auto...) {}, log::Level::kError);
  }

  void Upgrade() {
    pb::LedgerCommand command;
    command.set_refuse_twins(true);
    Must(command);
    command.set_share_machines(true);
    Must(command);
  }
  void AddMachine(uint64_t machine, uint64_t disks, uint64_t free_bytes = 1 << 30) {
    for (uint64_t i = 0; i < disks; ++i) {
      nodes_.disks[10 * machine + i] = {.node = "a" + std::to_string(machine),
                                        .free_bytes = free_bytes,
                                        .has_reserve = free_bytes > 0};
    }
    StartMachine(machine, "", machine == 1 ? disk_copies_ : 0);
  }
  void Build(uint64_t machines, uint64_t disks) {
    Upgrade();
    for (uint64_t i = 1; i <= machines; ++i) AddMachine(i, disks);
    Run(7);
  }
  void Power(uint64_t machine, bool up) {
    for (auto& [id, disk] : nodes_.disks) {
      if (id / 10 == machine) disk.up = up;
    }
  }
  void Remove(uint64_t machine) {
    Power(machine, false);
    departed_ = "n" + std::to_string(machine);
    Run(100);
  }
  void EmptyDisk(uint64_t disk) {
    nodes_.disks[disk].files.clear();
    StartMachine(disk / 10, "", disk_copies_);
    Run(10);
  }
  void Code(uint64_t after_ms, Scheme scheme = {}) {
    pb::LedgerCommand command;
    command.mutable_coding()->set_on(true);
    command.mutable_coding()->set_after_ms(after_ms);
    command.mutable_coding()->set_scheme(scheme.code());
    Must(command);
    Run(5);
  }
  Made StoreLarge() { return Store(12 * kUnitBlocks); }
  std::string SchemeName(const Made& extent) { return SchemeOf(Extent(extent.id)).name(); }
  // Disks and machines, as the status says.
  std::pair<int, int> MayFail() {
    const pb::Stripe weakest = figures().weakest;
    return {static_cast<int>(weakest.disks()) - 1, static_cast<int>(weakest.machines()) - 1};
  }

  uint32_t disk_copies_ = kMaxCopies;
};

TEST_F(PlacementTest, ALeftOverCopyIsCancelledOnlyAfterTheSwitch) {
  for (uint64_t machine = 1; machine <= 3; ++machine) AddMachine(machine, 1);
  Run(30);
  const Made extent = Store(1);
  Run(5);
  Damage(extent.id, 30, 1);
  Drain(30);
  pb::LedgerCommand cancel;
  cancel.mutable_end_copy()->set_extent(extent.id.number);
  cancel.mutable_end_copy()->set_disk(30);
  cancel.mutable_end_copy()->set_generation(1);
  cancel.mutable_end_copy()->set_cancels(true);
  Must(cancel);
  EXPECT_FALSE(Extent(extent.id).waiting());
  Run(5);
  ExpectIdle();
  Upgrade();
  Run(30);
  EXPECT_TRUE(IsDrained(Disk(30)));
}

TEST_F(PlacementTest, AFullSecondMachineStopsNoRepair) {
  Build(1, 6);
  const Made stripe = StoreLarge(), copies = Store(1);
  Code(0);
  AddMachine(2, 1, /*free_bytes=*/0);
  for (uint64_t disk = 10; disk < 16; ++disk) {
    EmptyDisk(disk);
    ASSERT_EQ(MayFail(), std::pair(2, 0));
  }
  EXPECT_EQ(SchemeName(stripe), "4+2");
  EXPECT_EQ(GoodCopies(Extent(copies.id)), 3u);
  EXPECT_EQ(Try(CreateCommand(NewHandle(session_))).reason(), Reason::kNoSpace)
      << "a write spans both machines";
  ExpectIdle();
}

TEST_F(PlacementTest, ASecondMachineTakesNoCopyAway) {
  Build(1, 6);
  StoreLarge();
  Store(1);
  const Made open = Create(session_);
  Code(0);
  after_command_ = [this] { ASSERT_EQ(MayFail().first, 2); };
  AddMachine(2, 1);
  const NodeRecords nodes = ReadNodes(store());
  EXPECT_EQ(PlanDiskCopies(nodes[0], state(), nodes, /*chosen=*/0, false), 3u);
  EXPECT_EQ(PlanDiskCopies(nodes[0], state(), nodes, /*chosen=*/2, false), 0u);
  EXPECT_TRUE(ShouldRetire(Extent(open.id), nodes));
  Release(open.handle);
  Run(20);
  const Made next = Create(session_);
  EXPECT_FALSE(ShouldRetire(Extent(next.id), ReadNodes(store())));
  EXPECT_EQ(MayFail(), std::pair(2, 1));
  ExpectIdle();
}

TEST_F(PlacementTest, AStripeBecomesNoWeakerCopiesAndDependsOnNoFurtherMachine) {
  disk_copies_ = 2;
  Build(1, 6);
  const Made extent = StoreLarge();
  Code(0);
  AddMachine(2, 6);
  Run(30);
  EXPECT_EQ(SchemeName(extent), "4+2");
  EXPECT_EQ(GoodFilesOn(ReadNodes(store())[1], Extent(extent.id)), 2u);
  EmptyDisk(Extent(extent.id).copies(0).disk());
  EXPECT_EQ(GoodFilesOn(ReadNodes(store())[0], Extent(extent.id)), 4u);
  ExpectIdle();
}

TEST_F(PlacementTest, WithTwoOfSixMachinesDeadTheOthersTakeTheParity) {
  Build(6, 2);
  const Made extent = StoreLarge();
  Code(0);
  for (const uint64_t machine : {5, 6}) Power(machine, false);
  Run(15);
  EXPECT_EQ(MayFail(), std::pair(1, 0));
  Run(60);
  EXPECT_EQ(MayFail(), std::pair(2, 1));
  ExpectIdle();
  Power(5, true);
  AddMachine(7, 1);
  Run(20);
  EXPECT_EQ(MayFail(), std::pair(2, 2));
  EXPECT_EQ(Extent(extent.id).copies_size() - Disk(60).dropped() - Disk(61).dropped(), 6u);
}

TEST_F(PlacementTest, WithoutOneOfSixMachinesAllEndsAsStrongAsBefore) {
  Build(6, 2);
  StoreLarge();
  Code(0);
  after_command_ = [this] { ASSERT_GE(MayFail().second, 1); };
  Remove(6);
  EXPECT_EQ(MayFail(), std::pair(2, 2));
  ExpectIdle();
}

TEST_F(PlacementTest, ThreeOfParityNeverBecomeThreeCopies) {
  Build(6, 2);
  const Made extent = StoreLarge();
  Code(0, {3, 3});
  Remove(6);
  EXPECT_EQ(SchemeName(extent), "3+3");
  Drain(50);
  Drain(51);
  Run(20);
  EXPECT_TRUE(IsDrained(Disk(50)) && IsDrained(Disk(51)));
  EXPECT_EQ(GoodCopies(Extent(extent.id)), 4u);
}

TEST_F(PlacementTest, ALostMachinesCopyHasAStandInUntilItReturns) {
  disk_copies_ = 0;
  Build(2, 2);
  const Made extent = Store(1);
  const std::string before = Files(extent);
  Power(2, false);
  Run(50);
  EXPECT_TRUE(nodes_.pulled.empty()) << "it may be a reboot";
  Run(30);
  EXPECT_EQ(MayFail(), std::pair(1, 0));
  Power(2, true);
  Run(10);
  EXPECT_EQ(MayFail(), std::pair(1, 1));
  EXPECT_EQ(Files(extent), before);
}

TEST_F(PlacementTest, StandInsTakeTheReserveOnlyForALastCopy) {
  Build(3, 2);
  const Made extent = Store(1);
  for (auto& [id, disk] : nodes_.disks) disk.free_bytes = 0;
  Power(3, false);
  Run(80);
  EXPECT_TRUE(nodes_.pulled.empty());
  Power(2, false);
  Run(80);
  EXPECT_EQ(GoodCopies(Extent(extent.id)), 2u);
}

TEST_F(PlacementTest, AFrozenStoreSpreadsItsCopiesAndKeepsTheOldOnes) {
  Build(1, 3);
  const Made extent = Store(1);
  Run(2);
  StartManager(ClusterId(8));
  for (const uint64_t machine : {2, 3}) AddMachine(machine, 1);
  Run(10);
  EXPECT_EQ(MayFail(), std::pair(2, 2));
  EXPECT_EQ(ReadableCopies(Extent(extent.id)).size(), 5u);
}

TEST_F(PlacementTest, CopiesShareTheLastMachine) {
  Build(2, 2);
  const Made extent = Store(1);
  EXPECT_EQ(extent.disks.size(), 3u);
  Power(2, false);
  Run(90);
  EXPECT_EQ(GoodCopies(Extent(extent.id)), 2u);
}

TEST_F(PlacementTest, TheUpgradeMeasuresTheCopiesThatExist) {
  AddMachine(1, 3);
  Run(7);
  const Made extent = Store(1);
  Run(2);
  EXPECT_FALSE(Extent(extent.id).has_spread());
  Upgrade();
  AddMachine(2, 1, /*free_bytes=*/0);
  Run(5);
  EXPECT_EQ(MayFail(), std::pair(2, 0));
}

TEST_F(PlacementTest, AFullDiskMendsItsOwnCopyUntilItsReserveIsGone) {
  Build(2, 2);
  AddMachine(3, 1);
  const Made first = Store(1), second = Store(1);
  nodes_.disks[30].free_bytes = 0;
  Run(2);
  Damage(first.id, 30, 1);
  Run(3);
  EXPECT_EQ(MayFail(), std::pair(2, 2));
  nodes_.disks[30].has_reserve = false;
  Damage(second.id, 30, 1);
  Run(3);
  EXPECT_EQ(MayFail(), std::pair(2, 1));
  nodes_.disks[30].free_bytes = 1 << 30;
  Run(5);
  EXPECT_EQ(MayFail(), std::pair(2, 2));
}

TEST_F(PlacementTest, FullDisksAreCodedWithoutTheWait) {
  Build(1, 6);
  const Made extent = StoreLarge();
  Code(3'600'000);
  EXPECT_FALSE(Extent(extent.id).has_stripe());
  for (auto& [id, disk] : nodes_.disks) disk.free_bytes = 0;
  Run(10);
  EXPECT_EQ(SchemeName(extent), "4+2");
}

TEST_F(PlacementTest, CodingSaysWhyItWaitsOrTakesTheSchemeThatHasRoom) {
  Build(5, 1);
  const Made extent = StoreLarge();
  AddMachine(6, 1, /*free_bytes=*/0);
  manager_->ReportTo(board_);
  Code(0, {4, 2});
  Run(45);
  const background::JobReports reports = board_.Reports();
  ASSERT_EQ(reports.size(), 1u);
  EXPECT_NE(reports[0].error.find("room for a fragment of 4+2"), std::string::npos)
      << reports[0].error;
  Code(0);
  EXPECT_EQ(SchemeName(extent), "2+2");
}

TEST_F(PlacementTest, ARebootBesideAFullDiskNarrowsNoStripe) {
  Build(6, 1);
  const Made extent = StoreLarge();
  uint64_t rebooting = 1;
  while (std::ranges::count(extent.disks, 10 * rebooting) > 0) ++rebooting;
  nodes_.disks[extent.disks.front()].free_bytes = 0;
  Power(rebooting, false);
  Run(15);
  Code(0);
  EXPECT_FALSE(Extent(extent.id).has_stripe());
  Power(rebooting, true);
  Run(20);
  EXPECT_EQ(SchemeName(extent), "4+2");
}

TEST_F(PlacementTest, SpreadingAvoidsFailingDisksAndTheLastTenth) {
  Build(1, 3);
  const Made extent = Store(1);
  AddMachine(2, 1, /*free_bytes=*/0);
  Run(10);
  NodeRecords nodes = ReadNodes(store());
  pb::DiskRecord& small = *nodes.Change(nodes[1].disks(0).id());
  small.set_full(false);
  small.set_free_bytes(uint64_t{100} * kBlockBytes);
  small.set_blocks(800);
  EXPECT_TRUE(MovePlan(nodes, {}).Spread(Extent(extent.id)).has_value());
  small.set_drain(pb::DiskRecord::FAILING);
  EXPECT_FALSE(MovePlan(nodes, {}).Spread(Extent(extent.id)).has_value());
  small.set_drain(pb::DiskRecord::NONE);
  small.set_blocks(1000);
  EXPECT_FALSE(MovePlan(nodes, {}).Spread(Extent(extent.id)).has_value());
}

TEST_F(PlacementTest, ARefillLeavesTheReserveAlone) {
  Build(1, 1);
  pb::ExtentRecord lacking = Extent(Store(1).id);
  lacking.clear_copies();
  NodeRecords nodes = ReadNodes(store());
  EXPECT_TRUE(PlanRefill(lacking, nodes).ok());
  nodes.Change(nodes[0].disks(0).id())->set_full(true);
  EXPECT_EQ(PlanRefill(lacking, nodes).status().code(), StatusCode::kResourceExhausted);
}

TEST_F(PlacementTest, EachDamagedOrMissingCopyIsLoggedOnce) {
  Build(3, 1);
  const Made extent = Store(1);
  const auto warnings = std::make_shared<int>(0);
  log::SetSink([warnings](auto...) { ++*warnings; }, log::Level::kWarn);
  Damage(extent.id, 20, 1);
  Damage(extent.id, 20, 1);
  EXPECT_EQ(*warnings, 1);
  EmptyDisk(10);
  EXPECT_EQ(*warnings, 2);
}

}  // namespace cairn::objects::placement_test
