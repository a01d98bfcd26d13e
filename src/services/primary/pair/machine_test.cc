#include "src/services/primary/pair/machine.h"

#include <gtest/gtest.h>

#include "src/env/sim/process.h"

namespace cairn::primary::machine_test {
namespace {

// Each answer takes twice as long as the default allows.
class SlowProgram final : public Program {
 public:
  SlowProgram(env::Executor& executor, OnAnswer on_answer)
      : executor_(executor), on_answer_(std::move(on_answer)) {}
  ~SlowProgram() override { executor_.Cancel(timer_); }

  void Send(std::string_view, int64_t, size_t) override {
    timer_ = executor_.Schedule(executor_.Now() + 2 * PairOptions().answer_timeout,
                                [this] { on_answer_(std::string("answer")); });
  }
  Status CheckReplayable() override { return OkStatus(); }

 private:
  env::Executor& executor_;
  OnAnswer on_answer_;
  env::TimerId timer_;
};

TEST(Machine, TheFirstLineAllowsForTheProgramsStart) {
  env::sim::World world(1);
  env::sim::Process& process = world.AddHost("a").Start([](env::sim::Process&) {});
  const PairOptions options;
  const StartProgram start = [&](const Seed&, int64_t, Program::OnAnswer on_answer) {
    return std::unique_ptr<Program>(std::make_unique<SlowProgram>(process, std::move(on_answer)));
  };
  Machine machine(process, options, start, [](const Status& why) { FAIL() << why.message(); });
  machine.Restart({}, [](const Result<std::string>&) {});
  std::vector<bool> answered;
  for (int line = 0; line < 2; ++line) {
    machine.Ask("a", [&](const Result<std::string>& answer) { answered.push_back(answer.ok()); });
    world.RunFor(env::seconds(60));
  }
  EXPECT_EQ(answered, (std::vector{true, false}));
}

}  // namespace
}  // namespace cairn::primary::machine_test
