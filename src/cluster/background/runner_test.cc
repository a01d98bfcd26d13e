#include "src/cluster/background/runner.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <vector>

#include "src/store/mvcc/store_harness.h"

namespace cairn::background {
namespace {

using testing::ElementsAre;

class RunnerTest : public testing::Test {
 protected:
  env::Routine<Status> Pass(Job& job) {
    began_.push_back((executor_.Now() - start_) / env::seconds(1));
    if (idle_) co_return OkStatus();
    if (prepare_) prepare_(job);
    job.Advance(7);
    co_await env::Sleep(executor_, takes_);
    ++ended_;
    co_return outcome_;
  }
  void Run(int seconds) { files_.world().RunFor(env::seconds(seconds)); }
  JobReports Reports() const {
    JobReports reports;
    runner_.AddReports(&reports);
    return reports;
  }

  mvcc::StoreHarness files_{1};
  env::Executor& executor_ = *files_.host().process();
  const env::Time start_ = executor_.Now();
  std::vector<int64_t> began_;
  int ended_ = 0;
  env::Duration takes_ = env::milliseconds(100);
  Status outcome_;
  std::function<void(Job&)> prepare_;
  bool leads_ = true, idle_ = false;
  Board board_;
  Runner runner_{executor_, "store", env::seconds(1)};
  Job job_{runner_, "work", "things", [this](Job& job) { return Pass(job); },
           [this] { return leads_; }};
};

TEST_F(RunnerTest, TheBoardHasTheFailuresOfAllRunnersThatStillExist) {
  runner_.ReportTo(board_);
  Run(3);
  EXPECT_TRUE(board_.Reports().empty());
  outcome_ = {StatusCode::kUnavailable, "no disk"};
  {
    Runner other(executor_, "other", env::seconds(1));
    other.ReportTo(board_);
    Job failing(other, "work", "things", [this](Job& job) { return Pass(job); });
    Run(3);
    ASSERT_EQ(board_.Reports().size(), 2u);
    EXPECT_EQ(board_.Reports()[0].store, "other");
  }
  ASSERT_EQ(board_.Reports().size(), 1u);
  EXPECT_EQ(board_.Reports()[0].error, "no disk");
}

TEST_F(RunnerTest, FailuresBackOffAndTheLastErrorIsReportedForAWhile) {
  outcome_ = {StatusCode::kUnavailable, "no disk"};
  Run(50);
  EXPECT_THAT(began_, ElementsAre(1, 3, 7, 15, 31, 47));
  EXPECT_EQ(Reports().at(0).failures, 6u);
  outcome_ = OkStatus();
  Run(20);
  EXPECT_GE(began_.size(), 12u);
  EXPECT_EQ(Reports().at(0).failures, 0u);
  EXPECT_EQ(Reports().at(0).error, "no disk");
  Run(3600);
  EXPECT_TRUE(Reports().empty());
}

TEST_F(RunnerTest, FailuresAddUpOverIdlePassesBetweenThem) {
  outcome_ = {StatusCode::kDataLoss, "lost bytes"};
  for (int attempt = 0; attempt < 4; ++attempt) {
    idle_ = false;
    job_.Poll();
    idle_ = true;
    Run(60);
  }
  EXPECT_EQ(Reports().at(0).failures, 4u);
  Run(200);
  EXPECT_EQ(Reports().at(0).failures, 0u);
}

TEST_F(RunnerTest, ALongPassShowsItsProgressAndEndsWithTheLeadership) {
  takes_ = env::seconds(20);
  Run(3);
  EXPECT_TRUE(Reports().empty());
  Run(7);
  EXPECT_EQ(Reports().at(0).done, 7u);
  leads_ = false;
  Run(30);
  EXPECT_THAT(began_, ElementsAre(1));
  EXPECT_EQ(ended_, 0);
  EXPECT_TRUE(Reports().empty());
}

TEST_F(RunnerTest, TheErrorOfAPartFailsThePass) {
  prepare_ = [](Job& job) {
    job.Note({StatusCode::kDataLoss, "first"});
    job.Note({StatusCode::kDataLoss, "second"});
  };
  Run(2);
  EXPECT_EQ(Reports().at(0).failures, 1u);
  EXPECT_EQ(Reports().at(0).error, "second");
}

TEST_F(RunnerTest, APassRestsOrPausesUntilItsOwnerWakesIt) {
  takes_ = env::milliseconds(900);
  prepare_ = [](Job& job) { job.Rest(); };
  Run(3);
  prepare_ = [](Job& job) { job.PauseFor(env::seconds(100)); };
  files_.world().RunFor(env::milliseconds(47'500));
  job_.RunSoon();
  Run(2);
  EXPECT_THAT(began_, ElementsAre(1, 6, 51));
}

}  // namespace
}  // namespace cairn::background
