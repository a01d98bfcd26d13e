// Group loops on real threads. A lost wake-up shows as a test that runs out of time.
#include "src/env/loops.h"

#include <gtest/gtest.h>

#include <atomic>
#include <memory>
#include <thread>
#include <vector>

#include "src/env/posix/real_loops.h"

namespace cairn::env::posix::loops_test {
namespace {

constexpr Lane kLanes = 3;

class GroupLoopsTest : public ::testing::Test {
 protected:
  GroupLoopsTest() { Start(); }
  ~GroupLoopsTest() override { Stop(); }

  void Start() {
    for (Lane n = 1; n <= kLanes; ++n) lanes_.push_back(RealLoops(real_).NewLane(n));
    for (const auto& lane : lanes_) lane->Start();
  }
  void Stop() {
    for (const auto& lane : lanes_) lane->Stop();
    lanes_.clear();
  }
  Executor& On(Lane n) { return n == kMainLoop ? real_.loop() : lanes_[n - 1]->env().executor; }
  void RunUntil(int steps) {
    while (steps_ < steps && InTime()) real_.loop().RunTurn(milliseconds(1));
  }
  // Stays within its task.
  void SpinUntil(int steps) {
    while (steps_ < steps && InTime()) std::this_thread::yield();
  }
  bool InTime() {
    const bool in_time = real_.loop().NowExact() < deadline_;
    EXPECT_TRUE(in_time) << "after step " << steps_;
    return in_time;
  }

  RealEnv real_;
  const Time deadline_ = real_.loop().NowExact() + seconds(60);
  std::vector<std::unique_ptr<SideLoop>> lanes_;
  std::atomic<int> steps_ = 0;
};

TEST_F(GroupLoopsTest, AllLoopsRunAtOnceAndEachKnowsItsOwn) {
  for (Lane n = 0; n <= kLanes; ++n) {
    On(n).Post([this, n] {
      ++steps_;
      SpinUntil(kLanes + 1);
      for (Lane other = 1; other <= kLanes; ++other) EXPECT_EQ(On(other).IsCurrent(), other == n);
      ++steps_;
    });
  }
  RunUntil(2 * (kLanes + 1));
  lanes_.front()->Stop();
  EXPECT_TRUE(On(1).IsCurrent());
}

TEST_F(GroupLoopsTest, ALoopThatIsStuckHoldsUpNoQuestionsBetweenTheOthers) {
  constexpr int kQuestions = 100;
  On(1).Post([this] { SpinUntil(kQuestions); });
  for (int i = 0; i < kQuestions; ++i) {
    const Lane from = i % 2 == 0 ? kMainLoop : 2;
    On(from).Post([this, from, i] {
      const auto work = [this, i] { return On(3).IsCurrent() ? i : -1; };
      Ask<int>(On(from), On(3), work, [this, from, i](int answer) {
        EXPECT_TRUE(On(from).IsCurrent());
        EXPECT_EQ(answer, i);
        ++steps_;
      });
    });
    RunUntil(i + 1);
  }
}

TEST_F(GroupLoopsTest, LoopsEndWhileTheMainLoopOwesThemAWakeUp) {
  const auto held = std::make_shared<int>();
  for (int i = 0; i < 10; ++i) {
    On(kMainLoop).Post([this, held] {
      for (Lane n = 1; n <= kLanes; ++n) On(n).Post([held] {});
      Stop();
      Start();
      ++steps_;
    });
    RunUntil(i + 1);
    EXPECT_EQ(held.use_count(), 1);
  }
}

}  // namespace
}  // namespace cairn::env::posix::loops_test
