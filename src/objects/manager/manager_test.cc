#include "src/objects/ledger/slices.h"
#include "src/objects/manager/manager_harness.h"

namespace cairn::objects::manager_test {

class NewStoreTest : public ManagerTest {
 protected:
  NewStoreTest() : ManagerTest(1) {}
};

TEST_F(NewStoreTest, TheFirstExtentWaitsForASecondMachine) {
  Run(4);
  EXPECT_EQ(Try(CreateCommand(NewHandle(session_))).code(), StatusCode::kUnavailable);
  AddDisk(2, 2);
  EXPECT_EQ(Create(session_).disks.size(), 2u);
}

TEST_F(NewStoreTest, OneMachineIsEnoughIfNoOtherComes) {
  Run(7);
  EXPECT_EQ(Create(session_).disks.size(), 1u);
  ExpectIdle();
}

TEST_F(NewStoreTest, TheDisksOfOneMachineKeepCopiesUntilOtherMachinesCome) {
  for (const uint64_t disk : {5, 6, 7}) nodes_.disks[disk].node = "a1";
  StartMachine(1, "", /*disk_copies=*/3);
  EXPECT_EQ(Try(CreateCommand(NewHandle(session_))).code(), StatusCode::kUnavailable);
  Run(7);
  const Made extent = Store(1);
  ASSERT_EQ(std::set(extent.disks.begin(), extent.disks.end()).size(), 3u);
  nodes_.disks[extent.disks[0]].up = false;
  Run(10);
  EXPECT_EQ(figures().missing_copies, 1u);
  Run(70);
  EXPECT_EQ(GoodCopies(Extent(extent.id)), 3u);
  nodes_.disks[extent.disks[0]].up = true;
  StartMachine(1, "", /*disk_copies=*/3);
  Run(10);
  Drain(extent.disks[1]);
  Run(10);
  EXPECT_TRUE(IsDrained(Disk(extent.disks[1])));
  EXPECT_EQ(GoodCopies(Extent(extent.id)), 3u);
  nodes_.disks[extent.disks[2]].free_bytes = 0;
  Run(2);
  EXPECT_EQ(Try(CreateCommand(NewHandle(session_))).reason(), Reason::kNoSpace);

  AddDisk(2, 2);
  StartMachine(1);
  Run(20);
  EXPECT_EQ(nodes_.disks[2].files.size(), 1u);
  EXPECT_EQ(Extent(extent.id).copies_size(), 2);
  ExpectIdle();
}

TEST_F(ManagerTest, ADiskMayMoveButItsCloneNeverTakesItsPlace) {
  pb::LedgerCommand command;
  command.set_refuse_twins(true);
  Must(command);
  const auto claim = [&](const char* name, const char* address, uint64_t disk) {
    pb::NodeRecord& node = *command.mutable_register_node();
    node.Clear();
    node.set_name(name);
    node.set_address(address);
    node.set_standalone(true);
    node.add_disks()->set_id(disk);
    return Try(command).code();
  };
  constexpr StatusCode kRefused = StatusCode::kFailedPrecondition;
  nodes_.disks[3].node = "a4";
  EXPECT_EQ(claim("d", "a4", 3), kRefused);
  Run(1);
  EXPECT_EQ(claim("d", "a4", 3), StatusCode::kOk) << "it is silent at its old place";
  EXPECT_EQ(claim("renamed", "a4", 3), StatusCode::kOk);

  for (const bool up : {true, false}) {
    nodes_.disks[3].up = up;
    Run(10);
    EXPECT_EQ(claim("clone", up ? "a5" : "a6", 3), kRefused);
    EXPECT_EQ(claim("renamed", "a7", 3), kRefused);
    Run(2);
  }
  EXPECT_EQ(claim("clone", "a6", 9), StatusCode::kOk) << "it was emptied";
  EXPECT_EQ(Disk(3).twins_size(), 1);
  Drain(3, pb::DiskRecord::NONE);
  EXPECT_EQ(claim("renamed", "a7", 3), StatusCode::kOk);
}

TEST_F(ManagerTest, DeadBlocksGoAfterTheTrashTimeButNeverWhileHeld) {
  const Made extent = Write(6);
  const pb::SliceList first = *Name(session_, {extent.Blocks(0, 2)});
  const pb::SliceList second = *Name(session_, {{extent.id, 3 * kBlockDataBytes - 1, 2}});
  const pb::SliceList copy = *Copy(first, {kBlockDataBytes, 1});
  Drop(first);
  Run(20);
  EXPECT_EQ(Files(extent), "1.1:012345 2.1:012345 3.1:012345");
  Release(extent.handle);
  Drop(second);
  Run(9);
  EXPECT_EQ(Files(extent), "1.1:123 2.1:123 3.1:123");
  EXPECT_EQ(figures().trash_bytes, 2u);
  Run(3);
  EXPECT_EQ(Files(extent), "1.1:1 2.1:1 3.1:1");
  ExpectIdle();
  Drop(copy);
  Run(12);
  EXPECT_EQ(Files(extent), "");
  EXPECT_EQ(figures().extents + figures().named_bytes + figures().trash_bytes, 0u);
  EXPECT_TRUE(Table('e').empty());
}

TEST_F(ManagerTest, AllThatAnEndedSessionHadIsFreed) {
  const SessionId other = OpenSession();
  const Made kept = Create(other), extent = Write(3);
  for (int i = 0; i < 100; ++i) Write(1);
  EXPECT_TRUE(Name(session_, {extent.Blocks(0, 1)}).ok());
  const pb::SliceList draft = *Name(session_, {extent.Blocks(1, 2)});
  Entry([&](Ledger& ledger) { ledger.SaveDraft(NewHandle(session_), draft); });
  Expire(session_);
  Run(15);
  EXPECT_EQ(Files(extent), "1.1:0 2.1:0 3.1:0");
  EXPECT_EQ(nodes_.disks[1].files.size(), 1u);
  EXPECT_EQ(Extent(kept.id).session(), other.value);
  EXPECT_EQ(Table('h').size(), 1u);
}

TEST_F(ManagerTest, ABackupHoldsTheTrashUntilItsTime) {
  pb::SliceList list;
  const Made extent = Store(1, &list);
  pb::LedgerCommand command;
  command.mutable_hold()->set_id(5);
  command.mutable_hold()->set_until_ms(executor().UnixNanos() / 1'000'000 + 100'000);
  Must(command);
  Drop(list);
  Run(20);
  ExpectIdle();
  EXPECT_EQ(figures().backup_bytes, kBlockDataBytes);
  EXPECT_NE(Files(extent), "");
  Run(45);
  EXPECT_EQ(Files(extent), "");
}

TEST_F(ManagerTest, OnlyTheLeaderActs) {
  leads_ = false;
  const Made extent = Write(1);
  Release(extent.handle);
  ExpectIdle();
  leads_ = true;
  Run(2);
  EXPECT_EQ(Files(extent), "");
}

TEST_F(ManagerTest, NoDiskGetsAnOrderWhileTheStatesOfTheMembersDiffer) {
  const Made extent = Write(1);
  Release(extent.handle);
  SetAlarm(alarm::Type::kCorrupt, true);
  ExpectIdle();
  EXPECT_EQ(Files(extent), "1.1:0 2.1:0 3.1:0");
  SetAlarm(alarm::Type::kCorrupt, false);
  Run(2);
  EXPECT_EQ(Files(extent), "");
}

TEST_F(ManagerTest, AFrozenStoreRepairsButFreesNothing) {
  StartManager(ClusterId(8));
  pb::SliceList list;
  const Made dropped = Store(1, &list), dead = Write(1), damaged = Store(1);
  Drop(list);
  Release(dead.handle);
  Damage(damaged.id, 2, 1);
  Run(30);
  ExpectIdle();
  EXPECT_TRUE(ReadFigures(store(), ClusterId(8)).frozen);
  EXPECT_EQ(Files(dropped), "1.1:0 2.1:0 3.1:0");
  EXPECT_EQ(Files(dead), "1.1:0 2.1:0 3.1:0");
  EXPECT_EQ(Files(damaged), "1.1:0 2.1:0 2.2:0 3.1:0");
  pb::LedgerCommand command;
  command.mutable_resume()->set_cluster(8);
  Must(command);
  Run(5);
  EXPECT_EQ(Files(dropped) + Files(dead), "");
  EXPECT_EQ(Files(damaged), "1.1:0 2.2:0 3.1:0");
}

TEST_F(ManagerTest, TrashThatWasFreedAfterABackupIsNoLoss) {
  const Made shared = Write(2);
  pb::SliceList list;
  const Made freed = Store(1, &list);
  Drop(list);
  Drop(*Name(session_, {shared.Blocks(0, 1)}));
  list = *Name(session_, {shared.Blocks(1, 2)});
  Release(shared.handle);
  pb::LedgerCommand command;
  command.mutable_hold()->set_until_ms(INT64_MAX);
  Must(command);
  Drop(list);

  // These records are restored. Meanwhile the older trash was freed, and a disk was emptied.
  for (auto& [id, disk] : nodes_.disks) {
    disk.files.erase({freed.id, 1});
    disk.files[{shared.id, 1}].erase(0);
  }
  nodes_.disks[3].files.clear();
  StartManager(ClusterId(8));
  Run(40);
  EXPECT_EQ(figures().extents_without_good_copy + figures().missing_copies, 0u);
  // The audit has the two copies replaced that lack the trash. A frozen store keeps their files.
  EXPECT_EQ(Files(shared), "1.1:1 1.4:1 2.1:1 2.3:1 3.2:1");
  EXPECT_EQ(figures().backup_bytes, kBlockDataBytes);
  ExpectIdle();
}

TEST_F(ManagerTest, CopiesThatMovedAfterABackupAreFound) {
  const Made extent = Store(2);
  const CopyId orphan{{9999, 1}, 1};
  nodes_.disks[4].files = {{{extent.id, 5}, {0, 1}}, {orphan, {0}}};
  for (uint64_t i = 1; i <= 3; ++i) nodes_.disks[i].files.clear();
  AddDisk(4, 4);
  Run(20);
  EXPECT_EQ(figures().missing_copies, 0u);
  EXPECT_EQ(Extent(extent.id).copies_size(), 3);
  for (const pb::Copy& copy : ReadableCopies(Extent(extent.id))) {
    EXPECT_TRUE(nodes_.Has(copy.disk(), {extent.id, copy.generation()}, 1));
  }
  EXPECT_TRUE(nodes_.Has(4, orphan, 0));
}

TEST_F(ManagerTest, ThreeDamagedCopiesMendEachOther) {
  const Made extent = Store(3);
  Run(2);
  for (uint32_t disk = 1; disk <= 3; ++disk) {
    nodes_.disks[disk].files[{extent.id, 1}].erase(disk - 1);
    nodes_.disks[disk].damaged = {{extent.id, 1}};
  }
  Run(10);
  for (uint64_t disk = 1; disk <= 3; ++disk) {
    ASSERT_EQ(nodes_.disks[disk].files.size(), 1u);
    EXPECT_EQ(nodes_.disks[disk].files.begin()->second, (Blocks{0, 1, 2}));
  }
  ExpectIdle();
}

TEST_F(ManagerTest, ABlockThatIsLostEverywhereCostsNoOther) {
  const Made extent = Store(2);
  for (uint64_t disk = 1; disk <= 3; ++disk) {
    nodes_.disks[disk].files[{extent.id, 1}].erase(0);
    Damage(extent.id, disk, 1);
  }
  Run(100);
  EXPECT_EQ(Files(extent), "1.1:1 2.1:1 3.1:1");
  EXPECT_EQ(figures().extents_without_good_copy, 1u);
  EXPECT_LT(nodes_.pulled.size(), 15u);
}

TEST_F(ManagerTest, TheRestOfAnExtentWithALostBlockGetsItsCopies) {
  const Made extent = Write(3);
  const pb::SliceList lost = *Name(session_, {extent.Blocks(0, 1)});
  EXPECT_TRUE(Name(session_, {extent.Blocks(1, 3)}).ok());
  Release(extent.handle);
  Run(2);
  nodes_.disks[1].files[{extent.id, 1}].erase(0);
  for (const uint64_t node : {2, 3}) {
    nodes_.disks.erase(node);
    AddDisk(node, node + 3);
  }
  Run(100);
  ASSERT_EQ(ReadableCopies(Extent(extent.id)).size(), 3u);
  for (const uint64_t disk : {1, 5, 6}) {
    ASSERT_EQ(nodes_.disks[disk].files.size(), 1u);
    EXPECT_EQ(nodes_.disks[disk].files.begin()->second, (Blocks{1, 2}));
  }
  EXPECT_EQ(figures().missing_copies, 3u);  // each of them lacks the lost block
  Drop(lost);
  Run(40);
  EXPECT_EQ(figures().missing_copies, 0u);
  EXPECT_EQ(Extent(extent.id).copies_size(), 3);
  ExpectIdle();
}

TEST_F(ManagerTest, AHeldExtentIsCopiedWhole) {
  const Made extent = Write(3);
  Run(2);
  Damage(extent.id, 3, 1);
  Run(5);
  EXPECT_TRUE(nodes_.pulled.empty());
  Seal(extent, 2);
  Run(5);
  EXPECT_EQ(Files(extent), "1.1:012 2.1:012 3.1:012 3.2:01");
}

TEST_F(ManagerTest, ARebootCopiesOnlyWhatWasWrittenMeanwhile) {
  pb::SliceList list;
  const Made kept = Store(1), dropped = Store(1, &list), open = Create(session_);
  nodes_.disks[3].up = false;
  Run(4);
  EXPECT_EQ(Disk(3).state(), pb::DiskRecord::UP);
  Run(3);
  EXPECT_EQ(figures().missing_copies, 3u);
  const Made meanwhile = Store(1);
  Drop(list);
  Run(80);
  EXPECT_EQ(Disk(3).state(), pb::DiskRecord::LOST);
  EXPECT_EQ(Files(dropped), "3.1:0");
  ExpectIdle();

  nodes_.disks[3].up = true;
  Run(5);
  EXPECT_EQ(figures().missing_copies, 0u);
  EXPECT_EQ(nodes_.pulled, std::vector{meanwhile.id});
  EXPECT_EQ(Files(kept), "1.1:0 2.1:0 3.1:0");
  EXPECT_EQ(Files(dropped), "");
  EXPECT_EQ(GoodCopies(Extent(open.id)), 3u);
}

TEST_F(ManagerTest, ALostCopyIsReplacedInTimeAndTheLastOneAtOnce) {
  const Made extent = Store(1);
  AddDisk(4, 4);
  nodes_.disks[3].up = false;
  Run(60);
  EXPECT_TRUE(nodes_.pulled.empty());
  Run(10);
  EXPECT_EQ(Files(extent), "1.1:0 2.1:0 3.1:0 4.2:0");
  nodes_.disks[3].up = true;
  Run(5);
  EXPECT_EQ(Files(extent), "1.1:0 2.1:0 4.2:0");
  nodes_.disks[1].up = nodes_.disks[2].up = false;
  Run(10);
  EXPECT_EQ(Files(extent), "1.1:0 2.1:0 3.3:0 4.2:0");

  departed_ = "n1";
  Run(70);
  EXPECT_EQ(figures().nodes.size(), 3u);
}

TEST_F(ManagerTest, ACopyThatReturnsAsTheFourthIsDeleted) {
  const Made extent = Store(1);
  AddDisk(4, 4);
  nodes_.disks[1].up = nodes_.disks[2].up = false;
  Run(10);
  EXPECT_EQ(Files(extent), "1.1:0 2.1:0 3.1:0 4.2:0");
  nodes_.disks[1].up = nodes_.disks[2].up = true;
  Run(10);
  EXPECT_EQ(Files(extent).size(), std::string("1.1:0 3.1:0 4.2:0").size());
  EXPECT_EQ(figures().missing_copies, 0u);
  ExpectIdle();
}

TEST_F(ManagerTest, OfTwoCopiesOnOneMachineOneMovesOn) {
  const Made extent = Store(1);
  AddDisk(4, 4);
  nodes_.disks[3].up = false;
  Run(10);
  // The disk of the dead machine is plugged into another.
  nodes_.disks[3].node = "a2";
  nodes_.disks[3].up = true;
  pb::LedgerCommand command;
  pb::NodeRecord& node = *command.mutable_register_node() = ReadNodes(store())[1];
  node.add_disks()->set_id(3);
  Must(command);
  Run(10);
  EXPECT_EQ(Extent(extent.id).copies_size(), 3);
  EXPECT_EQ(ZonesOf(extent.id, ReadNodes(store())), 3u);
  ExpectIdle();
}

TEST_F(ManagerTest, AnEmptiedDiskIsFilledAgain) {
  const Made first = Store(1), second = Store(2);
  Run(2);
  nodes_.disks.erase(3);
  AddDisk(3, 9);
  Run(5);
  EXPECT_EQ(Files(second), "1.1:01 2.1:01 9.2:01");
  EXPECT_EQ(Disk(3).id(), 0u);
  nodes_.disks[1].files.erase({first.id, 1});
  Register(1, 1);
  Run(5);
  EXPECT_EQ(Files(first), "1.3:0 2.1:0 9.2:0");
  EXPECT_FALSE(figures().counting);
  ExpectIdle();
}

TEST_F(ManagerTest, ASurveyGoesThroughSeveralPages) {
  const Made first = Store(1);
  // Files without records fill the first page of the list.
  for (uint64_t i = 1; i < NodeClient::kListPage; ++i)
    nodes_.disks[1].files[{{first.id.number, i * 2}, 1}];
  const Made second = Store(1), third = Store(1);
  nodes_.disks[1].files.erase({third.id, 1});
  Run(5);
  EXPECT_EQ(nodes_.pulled, std::vector{third.id});
  EXPECT_EQ(Files(second), "1.1:0 2.1:0 3.1:0");
}

TEST_F(ManagerTest, AFullDiskIsNotedOnce) {
  nodes_.disks[2].free_bytes = 1 << 20;
  Run(2);
  EXPECT_TRUE(Disk(2).full());
  nodes_.disks[2].free_bytes = 2 << 20;
  ExpectIdle();
  nodes_.disks[2].free_bytes = 200 << 20;
  Run(2);
  EXPECT_FALSE(Disk(2).full());
}

// Two managers both take themselves for the leader, and their orders and commands take seconds.
TEST_F(ManagerTest, LateOrdersNeverHitANamedBlock) {
  AddDisk(4, 4);
  nodes_.max_delay_ms = 3000;
  std::unique_ptr<Manager> rival;
  std::vector<pb::SliceList> lists;
  const auto check = [&] {
    for (const pb::SliceList& list : lists) {
      const Slice slice = SliceOf(list.slices(0));
      const std::vector<pb::Copy> copies = ReadableCopies(Extent(slice.extent));
      ASSERT_GE(copies.size(), 2u);
      for (const pb::Copy& copy : copies) {
        const CopyId id{slice.extent, copy.generation()};
        // A pull that ends after its copy was deleted leaves a file that is adopted and deleted again.
        if (copy.state() == pb::Copy::DAMAGED) continue;
        ASSERT_TRUE(nodes_.Has(copy.disk(), id, slice.offset / kBlockDataBytes));
      }
    }
  };
  Random random(1);
  for (int step = 0; step < 150 && !HasFatalFailure(); ++step) {
    const Made extent = Write(3);
    for (uint32_t i = 0; i < 2; ++i) lists.push_back(*Name(session_, {extent.Blocks(i, i + 1)}));
    Release(extent.handle);
    lists.push_back(*Copy(lists[random.Below(lists.size())], {0, 1}));
    while (lists.size() > 15) {
      std::swap(lists[random.Below(lists.size())], lists.back());
      Drop(lists.back());
      lists.pop_back();
    }
    const ExtentId some = SliceOf(lists[random.Below(lists.size())].slices(0)).extent;
    const pb::Copy copy = ReadableCopies(Extent(some)).front();
    Damage(some, copy.disk(), copy.generation());
    if (step % 30 == 0) {
      const uint64_t away = 1 + random.Below(4);
      for (auto& [id, disk] : nodes_.disks) disk.up = id != away;
      rival = NewManager(kCluster);
    }
    if (step % 30 == 15)
      for (auto& [id, disk] : nodes_.disks) disk.up = true;
    Run(3);
    check();
  }
  nodes_.max_delay_ms = 5;
  Run(100);
  check();
  EXPECT_EQ(figures().missing_copies + figures().queued_extents + figures().trash_bytes, 0u);
  ExpectIdle();
}

}  // namespace cairn::objects::manager_test
