#include "src/env/posix/control_group.h"

#include <gtest/gtest.h>
#include <unistd.h>

#include <filesystem>
#include <fstream>
#include <sstream>
#include <string>

#include "src/env/file.h"
#include "src/env/posix/usage.h"

namespace cairn::env::posix::control_group_test {
namespace {

// An ordinary folder stands for the kernel's, so this shows only what is read and written.
class ControlGroupTest : public ::testing::Test {
 protected:
  ControlGroupTest() {
    Write(root_ + "/proc/self/cgroup", "1:name=other:/x\n0::/worker.service\n");
    Write(own_ + "/cgroup.controllers", "cpu memory pids\n");
    Write(own_ + "/cgroup.procs", self_ + "\n");
  }
  ~ControlGroupTest() override { std::filesystem::remove_all(root_); }

  static void Write(const std::filesystem::path& file, const std::string& text) {
    std::filesystem::create_directories(file.parent_path());
    std::ofstream(file) << text;
  }
  static std::string Read(const std::string& file) {
    std::ostringstream text;
    text << std::ifstream(file).rdbuf();
    return text.str();
  }

  const std::string self_ = std::to_string(::getpid());
  const std::string root_ = ::testing::TempDir() + "cairn-control-group-test-" + self_;
  const std::string own_ = root_ + "/sys/fs/cgroup/worker.service";
};

TEST_F(ControlGroupTest, TheProcessStepsAsideAndEachGroupGetsItsLimits) {
  const Result<std::string> parent = TakeOwnControlGroup(root_);
  ASSERT_TRUE(parent.ok()) << parent.status();
  EXPECT_EQ(Read(own_ + "/main/cgroup.procs"), self_);
  EXPECT_EQ(Read(own_ + "/cgroup.subtree_control"), "+memory +pids +cpu");
  auto group =
      ControlGroup::Make(*parent, {.memory_bytes = 4096, .processes = 9, .cpu_weight = 20});
  ASSERT_TRUE(group.ok()) << group.status();
  const std::string folder = (*group)->folder();
  EXPECT_EQ(ParentOf(folder), own_);
  EXPECT_EQ(Read(folder + "/memory.max"), "4096");
  EXPECT_EQ(Read(folder + "/pids.max"), "9");
  EXPECT_EQ(Read(folder + "/cpu.weight"), "20");
  Write(folder + "/memory.events", "max 80\noom 3\noom_kill 2\noom_group_kill 1\n");
  Write(folder + "/pids.events", "max 5\n");
  EXPECT_EQ((*group)->ReadHits().memory, 2u);
  EXPECT_EQ((*group)->ReadHits().processes, 5u);
  group->reset();
  EXPECT_EQ(Read(folder + "/cgroup.kill"), "1");
}

TEST_F(ControlGroupTest, ASharedGroupOrOneWithoutControllersIsLeftAlone) {
  Write(own_ + "/cgroup.procs", self_ + "\n1\n");
  EXPECT_EQ(TakeOwnControlGroup(root_).status().code(), StatusCode::kFailedPrecondition);
  Write(own_ + "/cgroup.procs", self_ + "\n");
  Write(own_ + "/cgroup.controllers", "cpu pids\n");
  EXPECT_EQ(TakeOwnControlGroup(root_).status().code(), StatusCode::kFailedPrecondition);
  EXPECT_FALSE(std::filesystem::exists(own_ + "/main"));
}

TEST_F(ControlGroupTest, ATreeIsMeasuredWithoutFollowingLinks) {
  Write(root_ + "/tree/deep/small", "x");
  std::filesystem::create_directory_symlink("/usr", root_ + "/tree/link");
  EXPECT_LT(TreeBytes(root_ + "/tree", 1 << 20), 1U << 20);
  EXPECT_EQ(TreeBytes(root_ + "/tree", 3 * 4096 - 1), 3U * 4096);
}

}  // namespace
}  // namespace cairn::env::posix::control_group_test
