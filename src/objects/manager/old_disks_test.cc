#include <gtest/gtest.h>

#include <vector>

#include "src/objects/manager/manager_harness.h"

namespace cairn::objects::old_disks_test {
namespace {

constexpr ClusterId kRestored(8);

class OldDisksTest : public ManagerTest {
 protected:
  OldDisksTest() {
    for (int i = 0; i < 40; ++i) extents_.push_back(Store(3));
    Run(5);
    StartManager(kRestored);
  }

  // As the old cluster did after its backup.
  void Punch(const Made& extent) {
    for (const uint64_t disk : extent.disks) nodes_.disks[disk].files[{extent.id, 1}].erase(1);
  }
  void Mark() {
    pb::LedgerCommand command;
    command.set_mark_old_disks(kRestored.value);
    Must(command);
  }
  pb::DiskRecord RecordOf(uint64_t disk) { return *FindDisk(ReadNodes(store()), disk).disk; }

  std::vector<Made> extents_;
};

TEST_F(OldDisksTest, CopiesWithHolesStopCountingAndNoDiskIsBlamed) {
  for (size_t i = 1; i < extents_.size(); i += 2) Punch(extents_[i]);
  Mark();
  Run(10);
  for (size_t i = 0; i < extents_.size(); ++i)
    EXPECT_EQ(GoodCopies(Extent(extents_[i].id)), i % 2 == 0 ? 3u : 0u) << i;
  for (const uint64_t disk : {1, 2, 3}) {
    EXPECT_EQ(RecordOf(disk).unread_from(), 0u);
    EXPECT_EQ(RecordOf(disk).faults(), 0u);
  }
  Damage(extents_[0].id, 1, 1);
  EXPECT_EQ(RecordOf(1).faults(), 1u);
}

TEST_F(OldDisksTest, EachOldCopyIsReadOnceAndNoNewOne) {
  nodes_.verified = 0;
  Mark();
  Store(3);
  Run(10);
  Mark();
  StartManager(kRestored);
  ExpectIdle();
  EXPECT_EQ(nodes_.verified, 3 * extents_.size());
}

TEST_F(OldDisksTest, ADiskThatIsAwayOrFailsIsReadLaterAndDelaysNoOther) {
  Punch(extents_.back());
  nodes_.disks[1].up = nodes_.disks[2].verifies = false;
  Mark();
  Run(20);
  EXPECT_EQ(RecordOf(1).unread_from(), kWhollyUnread);
  EXPECT_EQ(RecordOf(2).unread_from(), kWhollyUnread);
  EXPECT_EQ(RecordOf(3).unread_from(), 0u);
  nodes_.disks[1].up = nodes_.disks[2].verifies = true;
  Run(40);
  EXPECT_EQ(RecordOf(1).unread_from() + RecordOf(2).unread_from(), 0u);
  EXPECT_EQ(GoodCopies(Extent(extents_.back().id)), 0u);
}

TEST_F(OldDisksTest, NoPartialCopyTakesRoomBeforeTheResume) {
  Punch(extents_[0]);
  nodes_.disks[3].up = false;
  AddDisk(4, 4);
  Mark();
  Run(120);
  EXPECT_EQ(Files(extents_[0]), "1.1:02 2.1:02 3.1:02");
  pb::LedgerCommand command;
  command.mutable_resume()->set_cluster(kRestored.value);
  Must(command);
  Run(60);
  EXPECT_NE(Files(extents_[0]).find(" 4."), std::string::npos);
}

TEST_F(OldDisksTest, APendingCopyThatTheOldClusterHasFinishedAndPunchedNeverCounts) {
  const Made& extent = extents_[0];
  Damage(extent.id, 1, 1);
  pb::LedgerCommand command;
  command.mutable_begin_copy()->set_extent(extent.id.number);
  command.mutable_begin_copy()->set_disk(1);
  Must(command);
  nodes_.disks[1].files[{extent.id, 2}] = {0, 2};
  Punch(extent);
  nodes_.disks[1].read_only = true;  // so no repair ends it first
  Mark();
  Run(10);
  command.mutable_end_copy()->set_extent(extent.id.number);
  command.mutable_end_copy()->set_disk(1);
  command.mutable_end_copy()->set_generation(2);
  Must(command);
  EXPECT_EQ(GoodCopies(Extent(extent.id)), 0u);
}

}  // namespace
}  // namespace cairn::objects::old_disks_test
