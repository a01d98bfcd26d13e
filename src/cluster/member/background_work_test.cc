// Long work belongs to the object that wants its result, and stops with it.
#include "src/cluster/member/background_work.h"

#include <gtest/gtest.h>

#include <memory>
#include <optional>
#include <string>

#include "src/env/sim/process.h"
#include "src/env/sim/world.h"

namespace cairn::member::background_work_test {
namespace {

class BackgroundWorkTest : public ::testing::Test {
 protected:
  void Run() { world_.RunFor(env::seconds(1)); }

  env::sim::World world_{1};
  env::sim::Process& process_ =
      world_.AddHost("m").Start([](env::sim::Process& p) { p.OnDeath([] {}); });
  std::unique_ptr<env::Worker> worker_ =
      process_.env().executor.NewWorker("test", env::Priority::kOrdinary);
  std::optional<BackgroundWork> work_{std::in_place, *worker_};
};

TEST_F(BackgroundWorkTest, TheCompletionGetsTheResult) {
  std::string got;
  work_->Run([](const std::atomic<bool>& stop) { return std::string(stop ? "stopped" : "done"); },
             [&](const std::string& result) { got = result; });
  Run();
  EXPECT_EQ(got, "done");
}

TEST_F(BackgroundWorkTest, WithoutItsOwnerTheWorkStopsAndNothingFollows) {
  bool stopped = false, followed = false;
  work_->Run([&](const std::atomic<bool>& stop) { return stopped = stop; },
             [&](bool) { followed = true; });
  auto callback = work_->Guard([&](int) { followed = true; });
  work_.reset();
  Run();
  callback(1);
  EXPECT_TRUE(stopped);
  EXPECT_FALSE(followed);
}

}  // namespace
}  // namespace cairn::member::background_work_test
