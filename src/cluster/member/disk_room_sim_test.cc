// Members as shipped, in simulated time, whose disks are nearly full.
#include <gtest/gtest.h>

#include <optional>
#include <string>

#include "src/cluster/member/reserve_file.h"
#include "src/cluster/member/trio_harness.h"

namespace cairn::member::disk_room_sim_test {
namespace {

using env::seconds;

class DiskRoomTest : public ::testing::Test, public TrioBase {
 protected:
  DiskRoomTest() : TrioBase(1) {}
  ~DiskRoomTest() override { End(); }

  void StartAll() {
    for (size_t i = 0; i < kMembers; ++i) Start(i, [](MemberOptions&, env::sim::Process&) {});
    world_.RunFor(seconds(5));
  }
  env::sim::Disk& disk(size_t i) { return hosts_[i]->disk(); }
  void NearlyFill(size_t i) { disk(i).faults().capacity_bytes = disk(i).used_bytes() / 20 * 21; }
  // How many of the running members refuse new data after a while.
  int Refusing() {
    world_.RunFor(seconds(10));
    int refusing = 0;
    for (GroupMember* member : members_) {
      if (member != nullptr && member->replica().DisksAreFull()) ++refusing;
    }
    return refusing;
  }
};

TEST_F(DiskRoomTest, AllRefuseNewDataWhileNoMajorityHasRoom) {
  StartAll();
  NearlyFill(0);
  EXPECT_EQ(Refusing(), 0);
  NearlyFill(1);
  EXPECT_EQ(Refusing(), 3);
  disk(1).faults() = {};
  EXPECT_EQ(Refusing(), 0);
  Kill(1);
  EXPECT_EQ(Refusing(), 2);
  Kill(0);
  EXPECT_EQ(Refusing(), 0);  // the trouble is no lack of room
}

TEST_F(DiskRoomTest, ANearlyFullMemberRemovesWhatCompactionsHide) {
  StartAll();
  for (const char* key : {"a", "a", "b", "c", "d", "e"}) {
    ASSERT_EQ(ProposeAndWait(1, command::Kind::kPut, PutOf(key)), OkStatus());
  }
  etcdserverpb::CompactionRequest compaction;
  compaction.set_revision(members_[1]->store().revision());
  ASSERT_EQ(ProposeAndWait(1, command::Kind::kCompact, compaction), OkStatus());
  NearlyFill(0);
  EXPECT_TRUE(Until([&] { return members_[0]->store().removed_revision() > 0; }));
  EXPECT_EQ(members_[1]->store().removed_revision(), 0);
}

TEST_F(DiskRoomTest, TheReserveFileGoesOnceNothingFillsTheDiskAnyMore) {
  constexpr uint64_t kDisk = 3'000'000, kFile = 200'000;
  disk(0).faults().capacity_bytes = kDisk;
  std::optional<ReserveFile> reserve;
  const auto start = [&] {
    hosts_[0]->Start([&](env::sim::Process& process) {
      process.OnDeath([&] { reserve.reset(); });
      reserve.emplace(process.env(), "/reserve");
    });
  };
  const auto bytes_after = [&](env::Duration time) {
    world_.RunFor(time);
    return disk(0).FileBytes("/reserve");
  };
  start();
  EXPECT_EQ(bytes_after(seconds(50)), 0u);
  EXPECT_EQ(bytes_after(seconds(20)), kFile);
  for (uint64_t left = 90'000; left > 0; left -= 10'000) {
    disk(0).faults().capacity_bytes = disk(0).used_bytes() + left / 20;
    EXPECT_EQ(bytes_after(seconds(2)), kFile);
  }
  EXPECT_EQ(bytes_after(seconds(7)), 0u);
  disk(0).faults().capacity_bytes = kDisk;
  EXPECT_EQ(bytes_after(seconds(70)), kFile);

  Kill(0);
  disk(0).faults().capacity_bytes = disk(0).used_bytes();
  start();
  EXPECT_EQ(bytes_after(env::milliseconds(100)), 0u);
  Kill(0);
}

}  // namespace
}  // namespace cairn::member::disk_room_sim_test
