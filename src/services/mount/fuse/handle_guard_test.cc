#include "src/services/mount/fuse/handle_guard.h"

#include <gtest/gtest.h>
#include <sys/syscall.h>

#include <map>
#include <string>

#include "src/env/sim/process.h"
#include "src/env/sim/world.h"

namespace cairn::mount::handle_guard_test {

std::string CallText(int call, const std::string& stack = "0x7ffffce98188") {
  return std::to_string(call) + " 0x3 0x7f76dad3f000 0x0 0x0 0x0 0x0 " + stack +
         " 0x7f76daeb82ad\n";
}

TEST(HandleUser, IsOverlayfsInACallThatTakesNoHandle) {
  EXPECT_EQ(HandleUserIn(CallText(SYS_openat)), HandleUser::kOverlay);
  EXPECT_EQ(HandleUserIn(CallText(SYS_open_by_handle_at)), HandleUser::kServer);
  EXPECT_EQ(HandleUserIn("running\n"), HandleUser::kRunning);
}

TEST(HandleUser, IsAServerInEachCaseOfDoubt) {
  EXPECT_EQ(HandleUserIn("0 0x0 0x0 0x0 0x0 0x0 0x0 0x0 0x0\n"), HandleUser::kServer);  // nfsd
  EXPECT_EQ(HandleUserIn(CallText(342, "0xffd4a3c8")), HandleUser::kServer);            // i386
  EXPECT_EQ(HandleUserIn("-1 0x7ffffce98188 0x7f76daeb82ad\n"), HandleUser::kServer);
  EXPECT_EQ(HandleUserIn(""), HandleUser::kServer);
}

class HandleGuardTest : public ::testing::Test {
 protected:
  using Verdicts = std::map<uint32_t, bool>;

  void Ask(uint32_t thread) {
    guard_.OnHandle(thread, [this, thread](bool resolve) { verdicts_[thread] = resolve; });
  }

  env::sim::World world_{1};
  env::sim::Process& process_ =
      world_.AddHost("m").Start([](env::sim::Process& p) { p.OnDeath([] {}); });
  std::map<uint32_t, std::string> calls_;
  Verdicts verdicts_;
  HandleGuard guard_{process_, [this](uint32_t thread) { return calls_[thread]; }};
};

TEST_F(HandleGuardTest, WaitsUntilEachThreadSleepsButNotForEver) {
  for (const uint32_t thread : {1, 2, 3}) {
    calls_[thread] = "running\n";
    Ask(thread);
  }
  world_.RunFor(env::milliseconds(10));
  EXPECT_EQ(verdicts_, Verdicts());
  calls_[1] = CallText(SYS_openat);
  calls_[2] = CallText(SYS_open_by_handle_at);
  world_.RunFor(env::milliseconds(10));
  EXPECT_EQ(verdicts_, (Verdicts{{1, false}, {2, true}}));
  world_.RunFor(env::seconds(6));
  EXPECT_EQ(verdicts_, (Verdicts{{1, false}, {2, true}, {3, true}}));
}

TEST_F(HandleGuardTest, AnOriginCountsOnlyForTheThreadsNextRequest) {
  for (const uint32_t thread : {1, 2}) guard_.OnXattrRead(thread, "trusted.overlay.origin");
  guard_.OnXattrRead(3, "user.other");
  guard_.OnRequest(2);
  for (const uint32_t thread : {1, 2, 3}) Ask(thread);
  EXPECT_EQ(verdicts_, (Verdicts{{1, false}, {2, true}, {3, true}}));
}

TEST_F(HandleGuardTest, GivesNoVerdictAfterItsStop) {
  calls_[1] = "running\n";
  Ask(1);
  guard_.Stop();
  world_.RunFor(env::seconds(6));
  EXPECT_EQ(verdicts_, Verdicts());
}

}  // namespace cairn::mount::handle_guard_test
