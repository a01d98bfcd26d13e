// The worker as a whole is tested in the simulator: sim/jobs.
#include <gtest/gtest.h>

#include <array>

#include "src/env/sim/process.h"
#include "src/services/jobs/worker/map_file.h"
#include "src/services/jobs/worker/scratch.h"

namespace cairn::jobs::files_test {
namespace {

struct WorkerFiles : ::testing::Test {
  env::sim::World world{1};
  env::sim::Host& host = world.AddHost("worker");
  env::FileSystem& disk = host.Start([](env::sim::Process&) {}).env().files;
};

Status Write(env::FileSystem& files, const std::string& path, uint64_t offset, size_t bytes) {
  const SharedBytes piece = SharedBytes::Copy(std::string(bytes, 'x'));
  return WritePieces(files, path, offset, {&piece, 1});
}

TEST_F(WorkerFiles, AttemptsShareTheBudgetUntilTheyRemoveTheirFiles) {
  DiskBudget budget(disk, "/", 100, 0);
  ScratchFiles one(disk, budget), other(disk, budget);
  ASSERT_TRUE(Write(one, "/a", 0, 60).ok());
  ASSERT_TRUE(Write(one, "/a", 50, 20).ok());
  EXPECT_EQ(one.held(), 70u);

  EXPECT_EQ(Write(other, "/b", 0, 31).code(), StatusCode::kResourceExhausted);
  EXPECT_TRUE(other.troubled());
  EXPECT_FALSE(one.troubled());
  EXPECT_TRUE(Write(other, "/b", 0, 30).ok());

  ASSERT_TRUE(one.Rename("/a", "/c").ok());
  EXPECT_EQ(one.held(), 70u);
  ASSERT_TRUE(one.Remove("/c").ok());
  EXPECT_EQ(one.held(), 0u);
  EXPECT_TRUE(Write(other, "/b", 30, 70).ok());
}

TEST_F(WorkerFiles, TheBudgetLeavesATwentiethOfTheDiskFree) {
  host.disk().faults().capacity_bytes = 2000;
  DiskBudget budget(disk, "/", 0, UINT64_MAX);
  const uint64_t room = 1900;
  EXPECT_EQ(budget.Take(room + 1).code(), StatusCode::kResourceExhausted);
  EXPECT_TRUE(budget.Take(room).ok());
}

// A range that seemed empty would lose records without a trace.
TEST_F(WorkerFiles, EachWrongByteOfAnIndexIsNoticed) {
  const std::array<MapRange, 2> ranges = {{{0, 1, 11}, {1, 4, 12}}};
  const KeptMapFile kept{"/map", 7, 5, 2};
  ASSERT_TRUE(Write(disk, "/map", 0, 5).ok());
  ASSERT_TRUE(kept.WriteIndex(disk, ranges).ok());
  const std::unique_ptr<env::File> file = disk.Open("/map", env::OpenMode::kRead).value();
  ASSERT_EQ(host.disk().FileBytes("/map"), kept.bytes());
  EXPECT_EQ(kept.ReadRange(*file, 1).value(), ranges[1]);

  for (size_t at = kept.index_offset; at < kept.bytes(); ++at) {
    host.disk().FlipBit("/map", at, 0);
    EXPECT_NE(kept.ReadRange(*file, 0).ok(), kept.ReadRange(*file, 1).ok()) << at;
    host.disk().FlipBit("/map", at, 0);
  }
  const KeptMapFile of_another_run{"/map", 9, 5, 2};
  EXPECT_EQ(of_another_run.ReadRange(*file, 0).status().code(), StatusCode::kDataLoss);
}

}  // namespace
}  // namespace cairn::jobs::files_test
