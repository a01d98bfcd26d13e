// Lanes on real threads. A lost wake-up or a deadlock shows as a test that runs out of patience.
#include "src/env/lanes.h"

#include <gtest/gtest.h>

#include <array>
#include <atomic>
#include <functional>
#include <memory>
#include <thread>
#include <vector>

#include "src/env/posix/real_loops.h"

namespace cairn::env::posix::lanes_test {
namespace {

constexpr Lane kLanes = 3;

class LanesTest : public ::testing::Test {
 protected:
  LanesTest() { Start(); }
  ~LanesTest() override { Stop(); }

  void Start() {
    for (Lane n = 1; n <= kLanes; ++n) lanes_.push_back(RealLoops(real_).NewLane(n));
    for (const auto& lane : lanes_) lane->Start();
  }
  void Stop() {
    for (const auto& lane : lanes_) lane->Stop();
    lanes_.clear();
  }
  Executor& On(Lane n) { return n == kMainLoop ? real_.loop() : lanes_[n - 1]->env().executor; }
  // The test goes on as a task of the main loop.
  void RunUntil(int steps) {
    while (steps_ < steps && Patient()) real_.loop().RunTurn(milliseconds(1));
    StopLanes();
  }
  // Stays within its task.
  void SpinUntil(int steps) {
    while (steps_ < steps && Patient()) std::this_thread::yield();
  }
  bool Patient() {
    const bool patient = real_.loop().NowExact() < deadline_;
    EXPECT_TRUE(patient) << "after step " << steps_;
    return patient;
  }
  // In each turn of that loop, for ever.
  void Repeat(Lane n, const std::function<void()>& work) {
    On(n).Post([this, n, work] {
      work();
      Repeat(n, work);
    });
  }

  RealEnv real_;
  const Time deadline_ = real_.loop().NowExact() + seconds(60);
  std::vector<std::unique_ptr<SideLoop>> lanes_;
  std::atomic<int> steps_ = 0;
};

TEST_F(LanesTest, AllLanesAndAnIoTaskRunAtOnce) {
  const auto meet = [this] {
    EXPECT_FALSE(RunsAlone());
    ++steps_;
    SpinUntil(kLanes + 1);
  };
  for (Lane n = 1; n <= kLanes; ++n) On(n).Post(meet);
  On(kMainLoop).io().Post(meet);
  RunUntil(kLanes + 1);
}

TEST_F(LanesTest, TheMainLoopAndEnterExcludeAllOthersAndNobodyStarves) {
  constexpr int kRounds = 300;
  std::array<int, kLanes + 1> rounds{}, entered{};
  std::array<bool, kLanes + 1> in_task{};
  int common = 0;
  const auto alone = [&](Lane n) {
    const auto before = rounds;
    const int seen = common;
    std::this_thread::sleep_for(microseconds(20));  // gives a broken lock time to show
    common = seen + 1;
    ++entered[n];
    EXPECT_EQ(rounds, before);
  };
  Repeat(kMainLoop, [&] {
    alone(kMainLoop);
    EXPECT_EQ(in_task, decltype(in_task)());
    if (++rounds[kMainLoop] == kRounds) ++steps_;
  });
  for (Lane n = 1; n <= kLanes; ++n) {
    Repeat(n, [&, n] {
      in_task[n] = true;
      if (rounds[n] % n == 0) {
        EnterMain();
        alone(n);
        if (rounds[n] % 4 == 0) ResumeLanes();
      }
      if (++rounds[n] == kRounds) ++steps_;
      in_task[n] = false;
    });
  }
  RunUntil(kLanes + 1);
  Stop();
  EXPECT_EQ(common, entered[0] + entered[1] + entered[2] + entered[3]);
}

TEST_F(LanesTest, AnotherLoopsTimerOrTurnEndTaskWakesALane) {
  const auto arrive = [this] {
    EXPECT_EQ(CurrentLane(), 1);
    ++steps_;
  };
  for (int i = 0; i < 40; ++i) {
    On(i % 2 == 0 ? kMainLoop : 2).Post([this, arrive, i] {
      Enter(1);
      if (i % 4 < 2) return On(1).AtTurnEnd(arrive);
      On(1).Schedule(On(1).Now() + microseconds(100), arrive);
    });
    RunUntil(i + 1);
  }
}

TEST_F(LanesTest, LanesStopWhileTheyEnterAndNewOnesTakeTheirPlaces) {
  const auto held = std::make_shared<int>();
  for (int i = 0; i < 10; ++i) {
    for (Lane n = 1; n <= kLanes; ++n) {
      Repeat(n, OnMain([this, held] { steps_ = ++*held; }));
    }
    RunUntil(steps_ + 10);
    Stop();
    EXPECT_TRUE(RunsAlone());
    EXPECT_EQ(held.use_count(), 1);
    Start();
  }
}

}  // namespace
}  // namespace cairn::env::posix::lanes_test
