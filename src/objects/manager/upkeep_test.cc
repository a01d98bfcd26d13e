// Drains, balance, zones, scrubs and failing disks.
#include <gmock/gmock.h>

#include "src/objects/manager/manager_harness.h"

namespace cairn::objects::upkeep_test {

class UpkeepTest : public ManagerTest {
 protected:
  void StoreMany(size_t count) {
    while (count-- > 0) extents_.push_back(Store(4));
    Run(5);
  }
  // From now on, no command may leave an extent with fewer good copies than it needs.
  void DemandAllCopies() {
    after_command_ = [this] { ASSERT_EQ(MissingCopies(state(), ReadNodes(store())), 0u); };
  }
  // Five extents end up with good copies on the disks 1 and 2, and a pending one on 3.
  void FailRepairsToDisk3() {
    StoreMany(5);
    Drain(3);
    Run(30);
    nodes_.disks[3].read_only = true;
    Drain(3, pb::DiskRecord::NONE);
    Run(5);
    ASSERT_EQ(std::tuple(Disk(3).copies(), FilesOn(3)), std::tuple(5, 0));
  }
  // They lie on the disks 1 and 2, and lack different blocks. Nobody has noticed that yet.
  Made StoreTwoRottenCopies() {
    StoreMany(1);
    const Made extent = extents_[0];
    Drain(3);
    Run(30);
    nodes_.disks[1].files[{extent.id, 1}].erase(0);
    nodes_.disks[2].files[{extent.id, 1}].erase(3);
    return extent;
  }
  uint32_t FilesOn(uint64_t disk) { return static_cast<uint32_t>(nodes_.disks[disk].files.size()); }

  std::vector<Made> extents_;
};

TEST_F(UpkeepTest, NewDisksGetTheirShareByTheirSizeAndThenNothingMoves) {
  StoreMany(60);
  DemandAllCopies();
  nodes_.disks[4] = {.node = "a4"};
  nodes_.disks[5] = {.node = "a4", .free_bytes = 1 << 29};
  StartMachine(4);
  Run(60);
  for (const uint64_t disk : {1, 2, 3, 4}) EXPECT_NEAR(FilesOn(disk), 40, 3) << disk;
  EXPECT_NEAR(FilesOn(5), 20, 3);
  EXPECT_EQ(nodes_.pulled.size(), FilesOn(4) + FilesOn(5)) << "no copy moves twice";
  ExpectIdle();
}

TEST_F(UpkeepTest, OfThreeMachinesEachBalancesOnlyItsOwnDisks) {
  StoreMany(20);
  DemandAllCopies();
  nodes_.disks[4] = {.node = "a1"};
  StartMachine(1);
  Run(30);
  EXPECT_NEAR(FilesOn(4), 10, 1);
  EXPECT_EQ(FilesOn(1) + FilesOn(4), 20u);
  ExpectIdle();
}

TEST_F(UpkeepTest, ADrainedDiskEndsEmptyOnceItsOpenExtentsAreReleased) {
  StoreMany(20);
  const Made open = Write(2);
  ASSERT_TRUE(Name(session_, {open.Blocks(0, 2)}).ok());
  DemandAllCopies();
  AddDisk(4, 4);
  Drain(1);
  EXPECT_TRUE(ShouldRetire(Extent(open.id), ReadNodes(store())));
  EXPECT_EQ(std::ranges::count(Create(session_).disks, 1), 0);
  Run(30);
  EXPECT_EQ(FilesOn(1), 1u);
  EXPECT_FALSE(IsDrained(Disk(1)));
  Release(open.handle);
  Run(15);
  EXPECT_TRUE(IsDrained(Disk(1)));
  EXPECT_EQ(std::tuple(FilesOn(1), FilesOn(4)), std::tuple(0, 21));
  Register(1, 1);
  Run(5);
  EXPECT_TRUE(IsDrained(Disk(1))) << "also after a restart";
  ExpectIdle();
  Drain(1, pb::DiskRecord::NONE);
  Run(30);
  EXPECT_GT(FilesOn(1), 12u);
}

TEST_F(UpkeepTest, ADrainEndsEvenIfItsDiskCanDeleteNothing) {
  StoreMany(5);
  DemandAllCopies();
  nodes_.disks[1].read_only = true;
  AddDisk(4, 4);
  Drain(1);
  Run(40);
  EXPECT_TRUE(IsDrained(Disk(1)));
  EXPECT_EQ(std::tuple(FilesOn(1), FilesOn(4)), std::tuple(5, 5));
  nodes_.disks[1].read_only = false;
  Run(40);
  EXPECT_EQ(Disk(1).copies() + Disk(1).dropped() + FilesOn(1), 0u);
}

TEST_F(UpkeepTest, ADrainToFewerCopiesEndsThoughRepairsToItsDiskHaveFailed) {
  FailRepairsToDisk3();
  Drain(3);
  Run(60);
  EXPECT_TRUE(IsDrained(Disk(3)));
  nodes_.disks[3].read_only = false;
  Run(40);
  EXPECT_EQ(Disk(3).copies(), 0u);
  ExpectIdle();
}

TEST_F(UpkeepTest, ADrainToFewerCopiesEndsThoughRepairsFromItsDiskHaveFailed) {
  FailRepairsToDisk3();
  nodes_.disks[1].read_only = true;  // so the collector never hears from all good copies
  Drain(1);
  DemandAllCopies();
  Run(5);
  nodes_.disks[3].read_only = false;
  Run(60);
  EXPECT_TRUE(IsDrained(Disk(1)));
  EXPECT_EQ(std::tuple(FilesOn(2), FilesOn(3)), std::tuple(5, 5));
}

TEST_F(UpkeepTest, ADrainToFewerCopiesEndsThoughADamagedCopyHasNotBeenRepaired) {
  StoreMany(2);
  Damage(extents_[0].id, 3, 1);
  Drain(3);
  Run(30);
  EXPECT_TRUE(IsDrained(Disk(3)));
  EXPECT_EQ(FilesOn(3), 0u);
  ExpectIdle();
}

TEST_F(UpkeepTest, ADamagedCopyMendsTheLastGoodOneBeforeADrainDropsIt) {
  const Made extent = StoreTwoRottenCopies();
  Damage(extent.id, 2, 1);
  Drain(2);
  Run(60);
  EXPECT_TRUE(IsDrained(Disk(2)));
  EXPECT_EQ(Files(extent), "1.2:0123");
}

TEST_F(UpkeepTest, ACopyThatIsFoundDamagedDuringADrainStillMendsTheLastGoodOne) {
  const Made extent = StoreTwoRottenCopies();
  Drain(2);
  Damage(extent.id, 2, 1);
  Run(60);
  EXPECT_TRUE(IsDrained(Disk(2)));
  EXPECT_EQ(Files(extent), "1.2:0123");
}

TEST_F(UpkeepTest, ADamagedCopyStaysWhileTheLastGoodOneCannotBeRead) {
  const Made extent = StoreTwoRottenCopies();
  nodes_.disks[1].verifies = false;
  Drain(2);
  Damage(extent.id, 2, 1);
  Run(30);
  EXPECT_FALSE(IsDrained(Disk(2)));
  nodes_.disks[1].verifies = true;
  Run(120);
  EXPECT_EQ(Files(extent), "1.2:0123");
}

TEST_F(UpkeepTest, AReportOfTheCollectorDropsNoCopyThatHasBecomeSurplusOnItsWay) {
  Drain(3);
  Run(30);
  const Made extent = Store(4);  // which queues it
  nodes_.disks[1].files[{extent.id, 1}].erase(0);
  before_next_command_ = [this] {
    Drain(2);
    SetDisk(2, pb::DiskRecord::AWAY);
  };
  Run(60);
  EXPECT_TRUE(IsDrained(Disk(2)));
  EXPECT_EQ(Files(extent), "1.2:0123");
}

TEST_F(UpkeepTest, AReportOfTheCollectorDropsNothingIfTheCopyThatItReliesOnHasGone) {
  StoreMany(1);
  const Made extent = extents_[0];
  Drain(3);
  Run(30);
  nodes_.disks[1].files[{extent.id, 1}].erase(0);
  after_command_ = [this, armed = false]() mutable {
    if (state().moved_copies() == 0 || std::exchange(armed, true)) return;
    before_next_command_ = [this] {
      Drain(4);
      SetDisk(4, pb::DiskRecord::AWAY);
    };
  };
  AddDisk(4, 4);
  Drain(2);
  Run(60);
  EXPECT_EQ(Files(extent), "1.3:0123");
}

TEST_F(UpkeepTest, AFileOfAnEarlierTryIsReadBeforeItReplacesACopy) {
  const Made extent = StoreTwoRottenCopies();
  nodes_.disks[2].read_only = true;
  Damage(extent.id, 2, 1);
  Run(5);
  nodes_.disks[2].files[{extent.id, 2}] = {1, 2, 3};  // written after all, and rotten since
  nodes_.disks[2].read_only = false;
  Run(120);
  EXPECT_THAT(Files(extent), testing::MatchesRegex("1[.].:0123 2[.].:0123"));
}

TEST_F(UpkeepTest, AStoreWithTwoCopiesDoesNotReadAgainWhatItHasJustReadOrPulled) {
  StoreMany(5);
  Drain(3);
  Run(30);
  EXPECT_EQ(nodes_.verified, 15u);
  AddDisk(4, 4);
  Drain(1);
  Run(30);
  EXPECT_EQ(std::tuple(FilesOn(1), FilesOn(4), nodes_.verified), std::tuple(0, 5, 15));
}

TEST_F(UpkeepTest, AFailedRepairDoesNotHoldUpTheDrainOfADiskThatCannotBeRead) {
  FailRepairsToDisk3();
  nodes_.disks[1].verifies = false;
  nodes_.disks[1].read_only = true;
  Drain(1);
  DemandAllCopies();
  Run(5);
  nodes_.disks[3].read_only = false;
  Run(60);
  EXPECT_TRUE(IsDrained(Disk(1)));
  EXPECT_EQ(std::tuple(FilesOn(2), FilesOn(3)), std::tuple(5, 5));
}

TEST_F(UpkeepTest, AStoreShrinksToOneMachine) {
  StoreMany(5);
  DemandAllCopies();
  AddDisk(4, 4);
  for (const uint64_t disk : {1, 2, 3}) Drain(disk);
  Run(30);
  EXPECT_EQ(FilesOn(1) + FilesOn(2) + FilesOn(3), 0u);
  EXPECT_EQ(FilesOn(4), 5u);
}

TEST_F(UpkeepTest, AStoreThatShrinksFirstMendsTheCopiesThatStay) {
  StoreMany(3);
  nodes_.disks[3].files[{extents_[0].id, 1}].erase(2);
  nodes_.disks[3].files.erase({extents_[1].id, 1});
  Drain(1);
  Drain(2);
  Run(60);
  EXPECT_EQ(Files(extents_[0]), "3.2:0123");
  EXPECT_EQ(Files(extents_[1]), "3.2:0123");
  EXPECT_EQ(Files(extents_[2]), "3.1:0123");
}

TEST_F(UpkeepTest, AMoveKeepsTheOldCopyIfAnotherGoesMeanwhile) {
  const Made extent = Store(1);
  Run(2);
  leads_ = false;
  AddDisk(4, 4);
  pb::LedgerCommand command;
  command.mutable_survey()->set_disk(4);
  command.mutable_survey()->set_turn(Disk(4).turn());
  command.mutable_survey()->set_last(true);
  Must(command);
  command.mutable_begin_copy()->set_extent(extent.id.number);
  command.mutable_begin_copy()->set_disk(4);
  command.mutable_begin_copy()->set_replaces(1);
  const uint32_t generation = Must(command).generation();
  Damage(extent.id, 2, 1);
  command.mutable_end_copy()->set_extent(extent.id.number);
  command.mutable_end_copy()->set_disk(4);
  command.mutable_end_copy()->set_generation(generation);
  Must(command);
  EXPECT_EQ(GoodCopies(Extent(extent.id)), 3u);
}

TEST_F(UpkeepTest, ANewLeaderGivesUpTheMovesOfTheOldOne) {
  StoreMany(8);
  nodes_.read_time = env::seconds(3);
  AddDisk(4, 4);
  Drain(1);
  Run(3);
  ASSERT_GT(state().moving_copies(), 0u);
  StartManager();
  Drain(4);
  Run(2);
  EXPECT_EQ(state().moving_copies(), 0u);
}

TEST_F(UpkeepTest, DeletesDoNotAbortAMove) {
  const Made extent = Write(30);
  std::vector<pb::SliceList> lists(30);
  for (uint32_t i = 0; i < 30; ++i) lists[i] = *Name(session_, {extent.Blocks(i, i + 1)});
  Release(extent.handle);
  nodes_.read_time = env::seconds(20);
  AddDisk(4, 4);
  Drain(1);
  Run(3);
  ASSERT_EQ(state().moving_copies(), 1u);
  Drop(lists[0]);
  Run(14);
  EXPECT_EQ(Extent(extent.id).live_blocks(), 29u);
  EXPECT_EQ(nodes_.pulled.size(), 1u);
  Run(30);
  EXPECT_TRUE(IsDrained(Disk(1)));
}

TEST_F(UpkeepTest, CopiesSpreadOverZonesThatAreNamedLater) {
  StoreMany(20);
  DemandAllCopies();
  for (uint64_t i = 1; i <= 6; ++i) {
    nodes_.disks[i].node = "a" + std::to_string(i);
    StartMachine(i, "zone" + std::to_string((i + 1) / 2));
  }
  Run(60);
  for (const Made& extent : extents_) EXPECT_EQ(ZonesOf(extent.id, ReadNodes(store())), 3u);
  for (uint64_t disk = 1; disk <= 6; ++disk) EXPECT_NEAR(FilesOn(disk), 10, 1) << disk;
  ExpectIdle();
}

TEST_F(UpkeepTest, AFrozenStoreMovesNothing) {
  StoreMany(8);
  StartManager(ClusterId(8));
  AddDisk(4, 4);
  Run(20);
  EXPECT_TRUE(nodes_.pulled.empty());
}

TEST_F(UpkeepTest, AScrubReadsEachCopyOnceInItsIntervalEvenIfTheLeaderChanges) {
  StoreMany(20);
  nodes_.disks[2].files[{extents_[17].id, 1}].erase(3);
  options_.scrub_interval = env::seconds(200);
  StartManager();
  Run(30);
  EXPECT_EQ(nodes_.verified, 3 * 8u) << "it is spread over half of the interval";
  StartManager();
  Run(160);
  EXPECT_EQ(nodes_.verified, 3 * 20u);
  EXPECT_EQ(Files(extents_[17]), "1.1:0123 2.2:0123 3.1:0123");
  EXPECT_EQ(figures().bad_blocks, 1u);
  Run(20);
  EXPECT_GT(nodes_.verified, 3 * 20u);
}

TEST_F(UpkeepTest, AScrubDoesNotBlameADiskForBlocksThatWereFreedMeanwhile) {
  const Made extent = Write(2);
  Drop(*Name(session_, {extent.Blocks(0, 1)}));
  ASSERT_TRUE(Name(session_, {extent.Blocks(1, 2)}).ok());
  Release(extent.handle);
  nodes_.read_time = env::seconds(20);
  options_.scrub_interval = env::seconds(1000);
  StartManager();
  Run(60);
  EXPECT_EQ(nodes_.verified, 3u);
  EXPECT_EQ(Files(extent), "1.1:1 2.1:1 3.1:1");
}

TEST_F(UpkeepTest, ADiskThatKeepsFailingIsDrainedAndUsedOnlyIfNoOtherIsThere) {
  StoreMany(6);
  for (uint32_t i = 0; i < options_.failing_faults; ++i) {
    EXPECT_EQ(Disk(3).drain(), pb::DiskRecord::NONE);
    // It hangs, or fails a write, or damages a copy.
    nodes_.disks[3].stalled = i % 3 == 0;
    if (i % 3 == 1) ++nodes_.disks[3].errors;
    if (i % 3 == 2) Damage(extents_[i / 3].id, 3, 1);
    ++nodes_.disks[2].errors;
    Run(7);
    nodes_.disks[3].stalled = false;
    if (i + 2 == options_.failing_faults) Drain(2, pb::DiskRecord::NONE);
    Run(2);
  }
  EXPECT_EQ(Disk(3).drain(), pb::DiskRecord::FAILING);
  EXPECT_EQ(Store(1).disks.size(), 3u);
  for (int i = 0; i < 12; ++i, Run(1)) ++nodes_.disks[2].errors;
  EXPECT_EQ(Disk(2).drain(), pb::DiskRecord::NONE) << "one at a time";
  DemandAllCopies();
  AddDisk(4, 4);
  Run(30);
  EXPECT_TRUE(IsDrained(Disk(3)));
}

TEST_F(UpkeepTest, ADataNodeTakesNoOtherMachinesNameAndIsNotForgottenForBeingNoMember) {
  const auto start = [&](const char* name, const char* address, uint64_t disk) {
    pb::LedgerCommand command;
    pb::NodeRecord& node = *command.mutable_register_node();
    node.set_name(name);
    node.set_address(address);
    node.set_standalone(true);
    node.add_disks()->set_id(disk);
    return Try(command).code();
  };
  EXPECT_EQ(start("n1", "a4", 4), StatusCode::kAlreadyExists);
  EXPECT_EQ(start("d", "a4", 4), StatusCode::kOk);
  EXPECT_EQ(start("d", "a5", 5), StatusCode::kAlreadyExists);
  EXPECT_EQ(start("d", "a6", 4), StatusCode::kOk) << "the same disk at another address";
  departed_ = "d";
  Run(100);
  EXPECT_EQ(Disk(4).state(), pb::DiskRecord::LOST);
  EXPECT_EQ(start("d", "a5", 5), StatusCode::kOk) << "its successor";
}

}  // namespace cairn::objects::upkeep_test
