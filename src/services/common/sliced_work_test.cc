#include "src/services/common/sliced_work.h"

#include <gtest/gtest.h>

#include <map>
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
  // Runs one turn: the tasks posted before it and the timers that are due.
  void Turn() {
    for (env::Task& task : std::exchange(posted_, {})) task();
    while (!timers_.empty() && timers_.begin()->first.first <= now) {
      env::Task task = std::move(timers_.begin()->second);
      timers_.erase(timers_.begin());
      task();
    }
  }
  Time Now() const override { return in_turn.value_or(now); }
  Time NowExact() const override { return now; }
  Time BootTime() const override { return now; }
  int64_t UnixNanos() const override { return 0; }
  void Post(env::Task task) override { posted_.push_back(std::move(task)); }
  void AtTurnEnd(env::Task task) override { posted_.push_back(std::move(task)); }
  env::TimerId Schedule(Time at, env::Task task) override {
    timers_.emplace(std::pair(at, ++last_), std::move(task));
    return {last_};
  }
  bool Cancel(env::TimerId id) override {
    return std::erase_if(timers_, [id](const auto& t) { return t.first.second == id.value; }) > 0;
  }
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
  std::map<std::pair<Time, uint64_t>, env::Task> timers_;
  uint64_t last_ = 0;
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
  uint64_t demand_ = 0;
  std::shared_ptr<SliceQueue> queue_ =
      std::make_shared<SliceQueue>(executor_, [this] { return demand_; });
  std::string log_;
  Work a_{queue_, executor_, 'a', &log_};
  Work b_{queue_, executor_, 'b', &log_};
};

TEST_F(SlicedWorkTest, EachTurnRunsOneSliceOfTheNextWork) {
  a_.Continue();
  a_.Continue();
  b_.Continue();
  EXPECT_EQ(log_, "");
  executor_.Turn();
  EXPECT_EQ(log_, "a");
  executor_.Turn();
  executor_.Turn();
  EXPECT_EQ(log_, "aba");
}

// First slices run immediately while the turn has time for them.
TEST_F(SlicedWorkTest, TheFirstSliceNeedNotWait) {
  a_.Continue();
  b_.left = 2;
  b_.Begin();
  EXPECT_EQ(log_, "b");
  executor_.Turn();
  EXPECT_EQ(log_, "ba");
  executor_.Turn();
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
  executor_.Turn();
  executor_.Turn();
  EXPECT_EQ(log_, "a");
  EXPECT_TRUE(executor_.idle());
}

TEST_F(SlicedWorkTest, ItRestsWhileOthersWantTheLoop) {
  a_.Continue();
  b_.Continue();
  ++demand_;
  executor_.Turn();
  ASSERT_EQ(log_, "a");
  const Time end = executor_.now;
  for (int i = 0; i < 10; ++i) {
    ++demand_;
    executor_.now = executor_.now + SliceQueue::kLeastRest * SliceQueue::kSlice / 10 - Duration(1);
    executor_.Turn();
    EXPECT_EQ(log_, "a");
  }
  executor_.now = end + SliceQueue::kMostRest * SliceQueue::kSlice;
  executor_.Turn();
  EXPECT_EQ(log_, "ab");
}

// Measures the share of the time that slices get while requests never stop.
TEST_F(SlicedWorkTest, ItRestsLongerWhenTheLoopComesLate) {
  a_.Continue();
  const auto share = [&](Duration turn) {
    for (int settle = 0; settle < 2; ++settle) {
      const Time begin = executor_.now;
      log_.clear();
      while (executor_.now - begin < env::seconds(1)) {
        ++demand_;
        executor_.now = executor_.now + turn;
        executor_.Turn();
      }
    }
    return static_cast<double>(log_.size()) * 0.0002;
  };
  a_.left = 100'000;
  EXPECT_NEAR(share(microseconds(10)), 0.2, 0.02);
  EXPECT_LT(share(microseconds(3000)), 0.03);
  EXPECT_GT(share(microseconds(3000)), 0.01);
  EXPECT_NEAR(share(microseconds(10)), 0.2, 0.02);  // it recovers
}

TEST_F(SlicedWorkTest, ItDoesNotRestWhenNobodyElseCame) {
  ++demand_;
  a_.Continue();
  for (int i = 0; i < 10; ++i) executor_.Turn();
  EXPECT_EQ(log_, "aaaaaaaaaa");
  EXPECT_EQ(executor_.now, Time() + 10 * SliceQueue::kSlice);
}

TEST_F(SlicedWorkTest, WorkThatGoesWhileItWaitsIsForgotten) {
  {
    Work gone(queue_, executor_, 'c', &log_);
    gone.Continue();
    a_.Continue();
  }
  executor_.Turn();
  EXPECT_EQ(log_, "a");
}

TEST_F(SlicedWorkTest, AClosedQueueRunsNothing) {
  a_.Continue();
  queue_->Close();
  executor_.Turn();
  b_.Continue();
  executor_.Turn();
  EXPECT_EQ(log_, "");
}

}  // namespace
}  // namespace cairn::frontend::sliced_work_test
