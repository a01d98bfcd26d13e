// What must not cost more in a large cluster: reboots, deletes, and the passes at rest.
#include "src/objects/ledger/absence.h"
#include "src/objects/ledger/stripes.h"
#include "src/objects/manager/agenda.h"
#include "src/objects/manager/manager_harness.h"

namespace cairn::objects::scale_test {

// Machine m has the disks 10 m and 10 m + 1.
class ScaleTest : public ManagerTest {
 protected:
  ScaleTest() : ManagerTest(0, /*shares_machines=*/false) {}

  void Upgrade() {
    pb::LedgerCommand command;
    command.set_refuse_twins(true);
    Must(command);
    command.set_share_machines(true);
    Must(command);
  }
  void Build(uint64_t machines, bool upgraded = true, uint64_t zones = 0) {
    if (upgraded) Upgrade();
    for (uint64_t machine = 1; machine <= machines; ++machine) {
      for (const uint64_t disk : {10 * machine, 10 * machine + 1})
        nodes_.disks[disk].node = "a" + std::to_string(machine);
      StartMachine(machine, zones == 0 ? "" : "z" + std::to_string(machine % zones));
    }
    Run(7);
  }
  void Code() {
    pb::LedgerCommand command;
    command.mutable_coding()->set_on(true);
    command.mutable_coding()->set_after_ms(8000);
    command.mutable_coding()->set_least_blocks(kUnitBlocks);
    Must(command);
  }
  void StoreMany(size_t count, uint32_t blocks = 1) {
    while (count-- > 0) extents_.push_back(Store(blocks));
    Run(30);
  }
  void Power(uint64_t machine, bool up) {
    nodes_.disks[10 * machine].up = nodes_.disks[10 * machine + 1].up = up;
    if (up) StartMachine(machine);
  }
  uint64_t LogOfAReboot(uint64_t machine) {
    const uint64_t before = log_bytes, copies = Disk(10 * machine).copies();
    Power(machine, false);
    Run(20);
    EXPECT_EQ(figures().missing_copies, copies + Disk(10 * machine + 1).copies());
    Power(machine, true);
    Run(10);
    EXPECT_EQ(figures().missing_copies, 0u);
    return log_bytes - before;
  }
  // What the status would say if each record had all absences.
  void ExpectTrueStatus(bool exact) {
    const Figures said = figures();
    uint64_t missing = 0;
    uint32_t disks = said.wanted_copies, machines = disks;
    for (const Made& made : extents_) {
      pb::ExtentRecord extent = Extent(made.id);
      NoteAbsences(said.nodes, &extent);
      missing += WantedCopiesOf(extent, said.nodes) - GoodCopies(extent);
      disks = std::min(disks, GoodCopies(extent));
      machines = std::min(machines, MeasureStripe(extent, said.nodes).machines());
    }
    EXPECT_EQ(said.missing_copies, missing);
    EXPECT_EQ(said.weakest.disks(), disks);
    EXPECT_TRUE(exact ? said.weakest.machines() == machines : said.weakest.machines() <= machines);
  }
  // One extent with an object in each block.
  Made StoreSmallObjects(uint32_t count) {
    const Made extent = Write(count);
    for (uint32_t i = 0; i < count; ++i)
      lists_.push_back(*Name(session_, {extent.Blocks(i, i + 1)}));
    Release(extent.handle);
    Run(2);
    return extent;
  }
  size_t BlocksOnDisk(const Made& extent) {
    return nodes_.disks[extent.disks[0]].files[{extent.id, 1}].size();
  }
  // How often the manager reads the store's files in some minutes.
  int ReadsAtRest() {
    Run(200);
    stores().FlushAll();
    const int before = stores().counts().cursors;
    Run(400);
    return stores().counts().cursors - before;
  }

  std::vector<Made> extents_;
  std::vector<pb::SliceList> lists_;
};

class RebootTest : public ScaleTest, public testing::WithParamInterface<uint64_t> {};

TEST_P(RebootTest, ItsLogDoesNotGrowWithTheExtents) {
  Build(GetParam());
  Code();
  const uint32_t blocks = GetParam() == 6 ? 4 * kUnitBlocks : 1;
  StoreMany(10, blocks);
  ASSERT_EQ(Extent(extents_[0].id).has_stripe(), GetParam() == 6);
  const uint64_t few = LogOfAReboot(2);
  StoreMany(90, blocks);
  const auto records = Table('e');
  EXPECT_LE(LogOfAReboot(2), few + few / 10);
  EXPECT_TRUE(Table('e') == records);
}

INSTANTIATE_TEST_SUITE_P(Machines, RebootTest, testing::Values(2, 3, 6));

TEST_F(ScaleTest, TheStatusCountsEachAbsentCopyOnceWhileExtentsComeAndGo) {
  Build(3);
  pb::SliceList list;
  Store(1, &list);
  StoreMany(10);
  Power(3, false);
  Drop(list);
  StoreMany(3);
  ExpectTrueStatus(/*exact=*/true);
  EXPECT_EQ(figures().weakest.zones(), 2u);
}

TEST_F(ScaleTest, OnlyTheExtentsWithOneCopyLeftAreRepairedBeforeTheirTime) {
  Build(6);
  StoreMany(60);
  const size_t moved = nodes_.pulled.size();
  Power(1, false);
  Run(10);
  ExpectTrueStatus(/*exact=*/true);
  EXPECT_EQ(nodes_.pulled.size(), moved);
  size_t on_both = 0;
  const NodeRecords nodes = ReadNodes(store());
  for (const Made& made : extents_)
    on_both += GoodFilesOn(nodes[0], Extent(made.id)) * GoodFilesOn(nodes[1], Extent(made.id));
  ASSERT_GT(on_both, 0u);
  Power(2, false);
  Run(15);
  EXPECT_EQ(nodes_.pulled.size(), moved + on_both);
  ExpectTrueStatus(/*exact=*/false);
  Run(80);
  EXPECT_EQ(figures().missing_copies, 0u);
}

TEST_F(ScaleTest, AnExtentWithoutAnyCopyIsRecordedAtOnce) {
  Build(2);
  StoreMany(5);
  Power(1, false);
  Run(10);
  Power(2, false);
  Run(10);
  EXPECT_EQ(figures().extents_without_good_copy, 5u);
}

TEST_F(ScaleTest, LastCopiesAreDoubledOnceAnotherDiskCanTakeThem) {
  Build(2);
  StoreMany(20);
  Power(2, false);
  Run(30);
  ASSERT_GT(Disk(21).copies(), 0u);
  nodes_.disks[20].up = true;
  StartMachine(2);
  Run(15);
  EXPECT_EQ(figures().missing_copies, 0u);
  Run(25);
  EXPECT_NE(Disk(21).state(), pb::DiskRecord::AWAY) << "its wait has not begun again";
}

TEST_F(ScaleTest, ADrainEndsTheWaitForAnAbsentDisk) {
  Build(4);
  StoreMany(20);
  nodes_.disks[10].up = false;
  Run(10);
  ASSERT_GT(figures().missing_copies, 0u);
  Drain(10);
  Run(10);
  EXPECT_EQ(figures().missing_copies, 0u);
}

TEST_F(ScaleTest, RecordsFromBeforeTheUpgradeAreWrittenByOneMoreReboot) {
  Build(3, /*upgraded=*/false);
  StoreMany(100);
  const uint64_t before = LogOfAReboot(2);
  Upgrade();
  Run(10);
  EXPECT_GT(LogOfAReboot(2), before / 2);
  EXPECT_LT(LogOfAReboot(2), before / 10);
}

TEST_F(ScaleTest, AFewDeletesAmongManyObjectsWaitForTheSweepWhichPunchesNoOldHole) {
  options_.sweep_interval = env::seconds(100);
  StartManager();
  Build(3);
  const Made extent = StoreSmallObjects(2000);
  for (size_t i = 0; i < 1500; i += 2) Drop(lists_[i]);
  Run(15);
  const size_t left = BlocksOnDisk(extent);
  EXPECT_LE(left, 1250u + 1250 / 8);
  Run(100);
  ASSERT_EQ(BlocksOnDisk(extent), 1250u);

  nodes_.holes = 0;
  for (const size_t i : {1600, 1602, 1900}) Drop(lists_[i]);
  Run(30);
  EXPECT_EQ(nodes_.holes, 0u);
  StartManager();  // the next leader
  Run(110);
  EXPECT_EQ(BlocksOnDisk(extent), 1247u);
  EXPECT_EQ(Extent(extent.id).live_blocks(), 1247u);
  EXPECT_EQ(nodes_.holes, 3 * 4u) << "and the end of the file, which is in the last one's part";
  ExpectIdle();
}

TEST_F(ScaleTest, AFullDiskGetsAllDeadBlocksBackAtOnce) {
  Build(3);
  const Made extent = StoreSmallObjects(200);
  Drop(lists_[7]);
  Run(20);
  EXPECT_EQ(BlocksOnDisk(extent), 200u);
  nodes_.disks[10].free_bytes = 0;
  Run(3);
  EXPECT_EQ(BlocksOnDisk(extent), 199u);
}

// Orders and commands take so long that each collection is overtaken by further deletes.
TEST_F(ScaleTest, DeletesDuringACollectionAreNotForgotten) {
  options_.sweep_interval = env::seconds(5);
  options_.trash_time = {};
  StartManager();
  Build(3);
  const Made extent = StoreSmallObjects(1200);
  const std::unique_ptr<Manager> rival = NewManager(kCluster);
  nodes_.max_delay_ms = 1500;
  Random random(1);
  while (lists_.size() > 300) {
    for (int i = 0; i < 9; ++i) {
      std::swap(lists_[random.Below(lists_.size())], lists_.back());
      Drop(lists_.back());
      lists_.pop_back();
    }
    nodes_.disks[extent.disks[0]].up = lists_.size() / 200 != 3;
    Run(1);
  }
  Run(40);
  EXPECT_EQ(BlocksOnDisk(extent), 300u);
  EXPECT_TRUE(Table('u').empty());
}

// Zones of several machines make the mover look for better places, and it finds none.
TEST_F(ScaleTest, ThePassesAtRestDoNotReadAllExtents) {
  Build(6, /*upgraded=*/true, /*zones=*/3);
  Code();
  StoreMany(1500);
  EXPECT_EQ(ReadsAtRest(), 0);
  StoreMany(1, 4 * kUnitBlocks);
  EXPECT_TRUE(Extent(extents_.back().id).has_stripe());
}

TEST_F(ScaleTest, AnAgendaWithTooManyEntriesStillHasThemAll) {
  Build(3);
  StoreMany(300);
  Agenda agenda;
  agenda.Take();
  for (size_t i = 0; i < extents_.size(); i += 50) agenda.Add(extents_[i].id.number);
  const auto take = [&] {
    std::set<uint64_t> all;
    for (bool more = true; more;) {
      auto next = agenda.Next(executor(), store());
      next.Start();
      while (!next.done()) Run(1);
      more = !next.result()->empty();
      all.insert(next.result()->begin(), next.result()->end());
    }
    return all;
  };
  const std::set<uint64_t> exact = take();
  EXPECT_EQ(exact.size(), 6u);
  for (const uint64_t number : exact) agenda.Add(number);
  for (uint64_t i = 0; i < Agenda::kMostEntries; ++i) agenda.Add(1'000'000 + i % 4 + i / 4 * 8);
  const std::set<uint64_t> rough = take();
  EXPECT_TRUE(std::ranges::includes(rough, exact));
  EXPECT_LT(rough.size(), 20u);
}

}  // namespace cairn::objects::scale_test
