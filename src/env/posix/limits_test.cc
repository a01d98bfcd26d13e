#include "src/env/posix/limits.h"

#include <gtest/gtest.h>

#include <filesystem>
#include <fstream>
#include <string>

namespace cairn::env::posix::limits_test {
namespace {

class MemoryLimitTest : public ::testing::Test {
 protected:
  ~MemoryLimitTest() override { std::filesystem::remove_all(root_); }
  void Write(const std::string& path, const std::string& text) {
    const std::filesystem::path file = root_ + path;
    std::filesystem::create_directories(file.parent_path());
    std::ofstream(file) << text;
  }
  uint64_t Limit() const { return MemoryLimit(root_); }
  uint64_t Cores() const { return CoreLimit(root_); }

 private:
  const std::string root_ = ::testing::TempDir() + "cairn-memory-limit-test";
};

TEST_F(MemoryLimitTest, NoneWithoutGroups) {
  EXPECT_EQ(Limit(), UINT64_MAX);
  Write("/proc/self/cgroup", "nonsense\n0::\n:\n");
  EXPECT_EQ(Limit(), UINT64_MAX);
}

TEST_F(MemoryLimitTest, Version2HasTheLowestLimitOfAllEnclosingGroups) {
  Write("/proc/self/cgroup", "0::/system.slice/cairn.service\n");
  Write("/sys/fs/cgroup/system.slice/cairn.service/memory.max", "max\n");
  EXPECT_EQ(Limit(), UINT64_MAX);
  Write("/sys/fs/cgroup/system.slice/memory.max", "3000000000\n");
  EXPECT_EQ(Limit(), 3'000'000'000u);
  Write("/sys/fs/cgroup/system.slice/cairn.service/memory.max", "1073741824\n");
  EXPECT_EQ(Limit(), 1u << 30);
}

TEST_F(MemoryLimitTest, Version1HasAHierarchyOfItsOwn) {
  Write("/proc/self/cgroup", "5:cpu,cpuacct:/cpu\n4:memory:/bench\n0::/\n");
  Write("/sys/fs/cgroup/memory/memory.limit_in_bytes", "9223372036854771712\n");
  EXPECT_EQ(Limit(), UINT64_MAX);
  Write("/sys/fs/cgroup/memory/bench/memory.limit_in_bytes", "268435456\n");
  EXPECT_EQ(Limit(), 256u << 20);
}

// The group name is from the host, but only the container's own files are visible.
TEST_F(MemoryLimitTest, InAContainer) {
  Write("/proc/self/cgroup", "4:memory:/docker/0123\n");
  Write("/sys/fs/cgroup/memory/memory.limit_in_bytes", "536870912\n");
  EXPECT_EQ(Limit(), 512u << 20);
}

using CoreLimitTest = MemoryLimitTest;

TEST_F(CoreLimitTest, AQuotaLowersTheCoresOfTheAffinity) {
  const uint64_t all = Cores();
  EXPECT_GE(all, 1u);
  Write("/proc/self/cgroup", "5:cpu,cpuacct:/old\n0::/new\n");
  Write("/sys/fs/cgroup/new/cpu.max", "max 100000\n");
  Write("/sys/fs/cgroup/cpu/old/cpu.cfs_quota_us", "-1\n");
  Write("/sys/fs/cgroup/cpu/old/cpu.cfs_period_us", "100000\n");
  EXPECT_EQ(Cores(), all);
  Write("/sys/fs/cgroup/new/cpu.max", "50000 100000\n");
  EXPECT_EQ(Cores(), 1u);
  Write("/sys/fs/cgroup/new/cpu.max", "1000000000 100000\n");
  EXPECT_EQ(Cores(), all);
  Write("/sys/fs/cgroup/cpu/old/cpu.cfs_quota_us", "100000\n");
  EXPECT_EQ(Cores(), 1u);
}

}  // namespace
}  // namespace cairn::env::posix::limits_test
