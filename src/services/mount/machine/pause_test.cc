#include "src/services/mount/machine/pause.h"

#include "src/services/mount/machine/machine_harness.h"

namespace cairn::mount::machine_test::pause_test {

using testing::HasSubstr;

class Pause : public MachineTest {
 protected:
  void Set(uint64_t order) {
    EXPECT_EQ(Run(cmd::SetPause{machine().head().pauses, order}), OkStatus());
  }
  void Confirm(Mount& mount, uint64_t number) {
    EXPECT_EQ(Step(mount, {op::Paused{number}}), OkStatus());
  }
  std::string Unpaused() { return DescribeUnpaused(machine(), "home"); }
};

TEST_F(Pause, WaitsForEachWriterAlsoIfItIsNewOrHasLapsed) {
  Mount first = Attach();
  const Mount silent = Attach();
  ASSERT_EQ(Run(cmd::Attach{.cluster = kCluster, .lease_seconds = 10, .read_only = true}),
            OkStatus());
  EXPECT_EQ(Unpaused(), "");
  Set(40);
  EXPECT_THAT(Heard(), testing::Contains("1 pause"));
  EXPECT_THAT(Unpaused(), HasSubstr("and for 1 more"));
  Confirm(first, 1);
  Expire(silent);
  EXPECT_THAT(Unpaused(), HasSubstr("`cairn fs evict home 2`"));
  ASSERT_EQ(Run(cmd::Evict{silent.session}), OkStatus());
  EXPECT_EQ(Unpaused(), "");

  Mount late = Attach();
  EXPECT_THAT(Unpaused(), HasSubstr("`cairn fs evict home 4`"));
  Confirm(late, 1);
  files_.FlushAll();
  files_.Restart();
  Load();
  EXPECT_EQ(machine().head().paused_for, 40u);
  EXPECT_EQ(Unpaused(), "");
}

TEST_F(Pause, LateCommandsAndConfirmationsDoNotCount) {
  Mount mount = Attach();
  Set(40);
  Confirm(mount, 1);
  Set(0);
  Set(40);
  Confirm(mount, 1);
  EXPECT_NE(Unpaused(), "");
  ASSERT_EQ(Run(cmd::SetPause{.after = 1, .order = 0}), OkStatus());
  EXPECT_EQ(machine().head().paused_for, 40u);
  Confirm(mount, 3);
  EXPECT_EQ(Unpaused(), "");
}

TEST_F(Pause, EndsInAnotherCluster) {
  Set(40);
  ASSERT_EQ(Run(cmd::Open{kCluster + 1, 2}), OkStatus());
  EXPECT_EQ(machine().head().paused_for, 0u);
}

}  // namespace cairn::mount::machine_test::pause_test
