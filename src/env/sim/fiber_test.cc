#include "src/env/fiber.h"

#include <gtest/gtest.h>

#include <functional>
#include <memory>

#include "src/env/sim/process.h"

namespace cairn::env::sim::fiber_test {
namespace {

class Fibers : public testing::Test {
 protected:
  void Run(const std::function<void(Process&)>& job) {
    host_.Start([this, job](Process& process) {
      worker_ = process.NewWorker("backup", Priority::kOrdinary);
      process.OnDeath([this] {
        stops_ = true;
        worker_.reset();
      });
      worker_->Run([job, &process] { job(process); }, [this] { done_ = true; });
    });
  }

  bool stops_ = false, done_ = false;
  std::unique_ptr<Worker> worker_;
  World world_{1};
  Host& host_ = world_.AddHost("m");
};

TEST_F(Fibers, SleepInVirtualTimeUntilTheLoopWakesThem) {
  Run([](Process& process) {
    Fiber::current->Sleep(seconds(5));
    process.Post(Fiber::current->Waker());
    Fiber::current->Sleep(seconds(100));
  });
  world_.RunFor(seconds(4));
  EXPECT_FALSE(done_);
  EXPECT_EQ(Fiber::current, nullptr);
  world_.RunFor(seconds(2));
  EXPECT_TRUE(done_);
}

TEST_F(Fibers, UnwindAfterACrashWithoutEffect) {
  Status written;
  Run([&](Process& process) {
    while (!stops_) Fiber::current->Sleep(seconds(1));
    Fiber::current->Sleep(seconds(1));
    written = ReplaceFile(process.env().files, "/late", "x");
  });
  world_.RunFor(seconds(3));
  host_.Kill(CrashKind::kProcess);
  EXPECT_FALSE(written.ok());
  EXPECT_TRUE(host_.disk().Paths().empty());
  EXPECT_FALSE(done_);
}

}  // namespace
}  // namespace cairn::env::sim::fiber_test
