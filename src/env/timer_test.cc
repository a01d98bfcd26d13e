#include "src/env/timer.h"

#include <gtest/gtest.h>

#include <memory>
#include <optional>
#include <string>

#include "src/base/lifetime.h"
#include "src/env/sim/process.h"
#include "src/env/sim/world.h"
#include "src/env/worker.h"

namespace cairn::env::timer_test {
namespace {

class OneLoop : public ::testing::Test {
 protected:
  void Pass(int time) { world_.RunFor(milliseconds(time)); }

  sim::World world_{1};
  Executor& executor_ = world_.AddHost("m").Start([](sim::Process& p) { p.OnDeath([] {}); });
  std::optional<Timer> timer_{std::in_place, executor_};
  std::string events_;
};
using TimerTest = OneLoop;
using OnWorkerTest = OneLoop;

TEST_F(TimerTest, ANewTaskReplacesTheOneThatWaits) {
  timer_->Soon([this] { events_ += "first"; });
  timer_->After(seconds(2), [this] { events_ += timer_->waiting() ? "waiting" : "second"; });
  Pass(1000);
  EXPECT_TRUE(timer_->waiting() && events_.empty());
  Pass(2000);
  EXPECT_EQ(events_, "second");
}

TEST_F(TimerTest, CancellingOrDestroyingItFreesTheTask) {
  const auto held = std::make_shared<int>();
  timer_->Soon([held] { ADD_FAILURE(); });
  timer_->Cancel();
  EXPECT_EQ(held.use_count(), 1);
  Pass(1000);
  timer_->Soon([held] { ADD_FAILURE(); });
  timer_.reset();
  EXPECT_EQ(held.use_count(), 1);
  Pass(1000);
}

TEST_F(TimerTest, APeriodicTaskRunsUntilItDestroysItsTimer) {
  timer_->Every(seconds(1), [this, mark = std::make_shared<char>('x')] {
    if (events_.size() == 2) timer_.reset();
    events_ += *mark;
  });
  Pass(2500);
  EXPECT_EQ(events_, "xx");
  Pass(9000);
  EXPECT_EQ(events_, "xxx");
}

Routine<int> AddOnWorker(Worker& worker) {
  const auto made = OnWorker(worker, [] { return std::make_unique<int>(2); });
  const std::unique_ptr<int> two = co_await made;
  co_return *two + 1;
}

TEST_F(OnWorkerTest, ACallbackAndARoutineGetTheResult) {
  const auto worker = executor_.NewWorker("test", Priority::kOrdinary);
  OnWorker(
      *worker, [] { return std::string("done"); },
      [this](const std::string& got) { events_ = got; });
  Routine<int> sum = AddOnWorker(*worker);
  sum.Start();
  EXPECT_FALSE(sum.done());
  Pass(5000);
  EXPECT_EQ(events_, "done");
  EXPECT_EQ(sum.result(), 3);
}

TEST_F(OnWorkerTest, WithoutItsOwnerTheWorkStopsAndNothingFollows) {
  const auto worker = executor_.NewWorker("test", Priority::kOrdinary);
  std::optional<Lifetime> owner(std::in_place);
  bool stopped = false;
  OnWorker(
      *worker, [&stopped, stop = owner->ended()] { return stopped = *stop; },
      owner->Guard([](bool) { ADD_FAILURE(); }));
  owner.reset();
  Pass(5000);
  EXPECT_TRUE(stopped);
}

}  // namespace
}  // namespace cairn::env::timer_test
