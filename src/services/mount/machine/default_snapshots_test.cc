#include "src/services/mount/cleaner/default_snapshots.h"

#include <string>
#include <vector>

#include "src/services/mount/cleaner/snapshotter.h"
#include "src/services/mount/machine/machine_harness.h"

namespace cairn::mount::default_snapshots_test {

constexpr int64_t kHour = 3600;
constexpr int64_t kBegin = 1000 * 24 * kHour - 1;  // a second before midnight
constexpr uint64_t kGiB = uint64_t{1} << 30;

class DefaultSnapshotsTest : public machine_test::MachineTest {
 protected:
  const Snapshots& snapshots() { return machine().snapshots(); }
  void SetDefault(int64_t time, bool initial = false) {
    EXPECT_EQ(Run(cmd::SetSchedule{std::string(kDefaultSchedule), 0, time, initial}), OkStatus());
  }
  void FollowAt(int64_t now) {
    while (const auto next = NextBySchedule(snapshots(), now)) ASSERT_EQ(Run(*next), OkStatus());
  }
  // As a member finds it after a restart.
  uint64_t OldestOnRecord() {
    Metadata metadata(store());
    Snapshots loaded(metadata);
    EXPECT_EQ(loaded.Load(), OkStatus());
    EXPECT_EQ(loaded.OldestThatGivesWay(), snapshots().OldestThatGivesWay());
    return loaded.OldestThatGivesWay();
  }
  Status GiveWay(uint64_t number) {
    return Run(cmd::RemoveSnapshot{number, std::string(kDefaultSchedule)});
  }
};

TEST_F(DefaultSnapshotsTest, TheFirstComesAfterAnHourAndTheyReachBackAWeek) {
  SetDefault(kBegin, /*initial=*/true);
  for (const int64_t now : {kBegin - 1, kBegin + 1, kBegin + kHour - 1})
    EXPECT_FALSE(NextBySchedule(snapshots(), now)) << now;
  const int64_t end = kBegin + 240 * kHour;
  for (int64_t now = kBegin; now <= end; now += kHour / 2) FollowAt(now);
  EXPECT_EQ(snapshots().state().last, 240u);
  EXPECT_EQ(snapshots().all().size(), 24u + 6);
  EXPECT_EQ(snapshots().all().at(snapshots().OldestThatGivesWay()).time, end - kHour * 24 * 6);
}

TEST_F(DefaultSnapshotsTest, OneThatHasGivenWayIsNotReplacedAtOnce) {
  SetDefault(kBegin);
  FollowAt(kBegin + kHour + 10);
  ASSERT_EQ(GiveWay(snapshots().OldestThatGivesWay()), OkStatus());
  FollowAt(kBegin + 2 * kHour);
  EXPECT_THAT(snapshots().all(), testing::IsEmpty());
  FollowAt(kBegin + 2 * kHour + 10);
  EXPECT_EQ(snapshots().OldestThatGivesWay(), 2u);
}

TEST_F(DefaultSnapshotsTest, AClockThatWasFarAheadDoesNotStopThem) {
  SetDefault(kBegin + 10'000 * kHour);
  FollowAt(kBegin);
  EXPECT_EQ(snapshots().all().size(), 1u);
}

TEST_F(DefaultSnapshotsTest, ALateDefaultDoesNotUndoTheOperatorsChoice) {
  ASSERT_EQ(Run(cmd::SetSchedule()), OkStatus());
  SetDefault(kBegin, /*initial=*/true);
  EXPECT_EQ(snapshots().state().schedule, Schedule());
}

TEST_F(DefaultSnapshotsTest, OnlyThoseThatNobodyHasAskedForGiveWay) {
  SetDefault(kBegin);
  ASSERT_EQ(Run(cmd::TakeSnapshot{"by hand"}), OkStatus());
  for (const int64_t hours : {1, 2}) FollowAt(kBegin + hours * kHour);
  ASSERT_EQ(Run(cmd::SetSchedule()), OkStatus());
  EXPECT_EQ(OldestOnRecord(), 2u);
  EXPECT_EQ(GiveWay(1).code(), StatusCode::kAborted);
  EXPECT_EQ(GiveWay(2), OkStatus());

  ASSERT_EQ(Run(cmd::SetSchedule{std::string(kDefaultRule)}), OkStatus());
  EXPECT_EQ(GiveWay(3).code(), StatusCode::kAborted);
  FollowAt(kBegin + 3 * kHour);
  SetDefault(kBegin + 3 * kHour);
  EXPECT_EQ(snapshots().all().size(), 3u);
  EXPECT_EQ(OldestOnRecord(), 0u);
}

TEST_F(DefaultSnapshotsTest, TheyTakeNoPlaceOfOthers) {
  SetDefault(kBegin);
  for (size_t n = 0; n < kMaxScheduled; ++n)
    ASSERT_EQ(Run(cmd::TakeSnapshot{std::to_string(n)}), OkStatus());
  EXPECT_FALSE(NextBySchedule(snapshots(), kBegin + kHour));
}

// Each machine has one disk. Its figures are the GiB that the cluster uses, and those that are free.
objects::NodeRecords Machines(const std::vector<std::pair<uint64_t, uint64_t>>& disks,
                              uint64_t total_gib = 100) {
  std::vector<objects::pb::NodeRecord> nodes;
  for (const auto& [used, room] : disks) {
    objects::pb::NodeRecord& node = nodes.emplace_back();
    node.set_name("m" + std::to_string(nodes.size()));
    objects::pb::DiskRecord& disk = *node.add_disks();
    disk.set_id(nodes.size());
    disk.set_total_bytes(total_gib * kGiB);
    disk.set_blocks(used * kGiB / objects::kBlockBytes);
    disk.set_free_bytes(room * kGiB);
    disk.set_full(room == 0);
  }
  return objects::NodeRecords(std::move(nodes));
}

TEST(DisksNeedRoomTest, OnlyTightDisksDoAndOnlyIfTheSnapshotsMatter) {
  // The deletion of nearly everything is just what snapshots are for.
  EXPECT_FALSE(DisksNeedRoom(Machines({{75, 25}}), 75 * kGiB));
  EXPECT_TRUE(DisksNeedRoom(Machines({{81, 19}}), 2 * kGiB));
  EXPECT_FALSE(DisksNeedRoom(Machines({{81, 19}}), kGiB));
  EXPECT_TRUE(DisksNeedRoom(Machines({{0, 0}}), 1));
  EXPECT_FALSE(DisksNeedRoom(Machines({{100, 0}}), 0));
  // Other programs use most of this disk.
  EXPECT_FALSE(DisksNeedRoom(Machines({{20, 80}}, 1000), 20 * kGiB));
  EXPECT_FALSE(DisksNeedRoom({}, kGiB));
}

TEST(DisksNeedRoomTest, AMachineCountsIfWritesNeedIt) {
  const objects::NodeRecords three = Machines({{90, 10}, {10, 90}, {10, 90}});
  EXPECT_TRUE(DisksNeedRoom(three, 5 * kGiB));
  EXPECT_FALSE(three.front().disks(0).full());
  EXPECT_FALSE(DisksNeedRoom(Machines({{90, 10}, {10, 90}, {10, 90}, {10, 90}}), 5 * kGiB));
}

}  // namespace cairn::mount::default_snapshots_test
