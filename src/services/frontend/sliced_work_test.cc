#include "src/services/frontend/sliced_work.h"

#include <gtest/gtest.h>

#include <memory>
#include <optional>
#include <utility>
#include <vector>

namespace cairn::frontend::sliced_work_test {
namespace {

using env::Duration;
using env::microseconds;
using env::Time;

// An executor whose clock is set by the test, also during a turn.
class FakeExecutor final : public env::Executor {
 public:
  // Each turn runs the tasks posted before it.
  void Turns(int count) {
    for (int i = 0; i < count; ++i) {
      for (env::Task& task : std::exchange(posted_, {})) task();
    }
  }
  Time Now() const override { return in_turn.value_or(now); }
  Time NowExact() const override { return now; }
  Time BootTime() const override { return now; }
  int64_t UnixNanos() const override { return 0; }
  void Post(env::Task task) override { posted_.push_back(std::move(task)); }
  void AtTurnEnd(env::Task task) override { posted_.push_back(std::move(task)); }
  env::TimerId Schedule(Time, env::Task) override {
    ADD_FAILURE() << "the loop would sleep while work waits";
    return {};
  }
  bool Cancel(env::TimerId) override { return false; }
  std::unique_ptr<env::Worker> NewWorker(std::string_view, env::Priority) override {
    return nullptr;
  }
  Random& random() override { return random_; }
  void FillSecret(std::span<char> bytes) override { random_.Fill(bytes); }
  bool idle() const { return posted_.empty(); }

  Time now;
  std::optional<Time> in_turn;  // the exact time during a long turn

 private:
  Random random_{1};
  std::vector<env::Task> posted_;
};

class SlicedWorkTest : public ::testing::Test {
 protected:
  // Work whose slices use all their time.
  struct Work final : SlicedWork {
    Work(std::shared_ptr<SliceQueue> queue, FakeExecutor& e, char n, std::string* l)
        : SlicedWork(std::move(queue)), executor(e), name(n), log(l) {}
    bool RunSlice() override {
      executor.now = executor.now + SliceQueue::kSlice;
      log->push_back(name);
      return --left > 0;
    }
    using SlicedWork::Begin;
    using SlicedWork::Continue;
    FakeExecutor& executor;
    const char name;
    std::string* log;
    int left = 1000;
  };

  FakeExecutor executor_;
  std::shared_ptr<SliceQueue> queue_ = std::make_shared<SliceQueue>(executor_);
  std::string log_;
  Work a_{queue_, executor_, 'a', &log_};
  Work b_{queue_, executor_, 'b', &log_};
};

TEST_F(SlicedWorkTest, EachSliceIsFollowedByATurnWithoutOne) {
  a_.Continue();
  a_.Continue();
  b_.Continue();
  for (int i = 0; i < 6; ++i) {
    executor_.Turns(1);
    log_.push_back('.');
  }
  EXPECT_EQ(log_, ".a..b..a.");
}

// First slices run immediately while the turn has time for them.
TEST_F(SlicedWorkTest, TheFirstSliceNeedNotWait) {
  a_.Continue();
  b_.left = 2;
  b_.Begin();
  EXPECT_EQ(log_, "b");
  executor_.Turns(2);
  EXPECT_EQ(log_, "ba");
  executor_.Turns(2);
  EXPECT_EQ(log_, "bab");
  std::vector<std::unique_ptr<Work>> many;
  log_.clear();
  executor_.in_turn = executor_.now;
  for (int i = 0; i < 100; ++i) {
    many.push_back(std::make_unique<Work>(queue_, executor_, 'm', &log_));
    many.back()->left = 1;
    many.back()->Begin();
  }
  EXPECT_EQ(std::ssize(log_), SliceQueue::kFirstSlices / SliceQueue::kSlice);
}

TEST_F(SlicedWorkTest, FinishedWorkIsNotCalledAgain) {
  a_.left = 1;
  a_.Continue();
  executor_.Turns(4);
  EXPECT_EQ(log_, "a");
  EXPECT_TRUE(executor_.idle());
}

TEST_F(SlicedWorkTest, ItGetsItsShareOfABusyLoop) {
  a_.left = 100'000;
  a_.Continue();
  // In each turn, the other work takes `others`.
  const auto share = [&](Duration others) {
    log_.clear();
    for (const Time end = executor_.now + env::seconds(1); executor_.now < end;) {
      executor_.now = executor_.now + others;
      executor_.Turns(1);
    }
    return static_cast<double>(log_.size()) * 0.0002;
  };
  EXPECT_NEAR(share(microseconds(0)), 1, 0.01);
  EXPECT_NEAR(share(microseconds(100)), 0.5, 0.01);
  EXPECT_NEAR(share(microseconds(1200)), 0.2, 0.01);
}

TEST_F(SlicedWorkTest, ALateLoopDoesNotMakeUpForAllItsTime) {
  a_.Continue();
  executor_.now = executor_.now + env::seconds(1);
  executor_.Turns(2);
  EXPECT_EQ(std::ssize(log_), SliceQueue::kLongestRun / SliceQueue::kSlice);
}

TEST_F(SlicedWorkTest, WorkThatGoesWhileItWaitsIsForgotten) {
  {
    Work gone(queue_, executor_, 'c', &log_);
    gone.Continue();
    a_.Continue();
  }
  executor_.Turns(2);
  EXPECT_EQ(log_, "a");
}

TEST_F(SlicedWorkTest, AClosedQueueRunsNothing) {
  a_.Continue();
  queue_->Close();
  executor_.Turns(2);
  b_.Continue();
  executor_.Turns(2);
  EXPECT_EQ(log_, "");
}

}  // namespace
}  // namespace cairn::frontend::sliced_work_test
