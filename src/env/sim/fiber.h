// SimFiber: runs the jobs of one simulated worker on a stack of their own, so that they can block.
#pragma once

#include <ucontext.h>

#include <cstdint>
#include <functional>
#include <memory>

#include "src/env/fiber.h"
#include "src/env/sim/process.h"

namespace cairn::env::sim {

class SimFiber final : public Fiber {
 public:
  // `wants_to_run` must lead to a later call of Run.
  SimFiber(Process& process, Task wants_to_run);
  SimFiber(const SimFiber&) = delete;
  SimFiber& operator=(const SimFiber&) = delete;
  // Ends a job that sleeps, as a real worker waits for its thread. Only that job's time passes, and
  // it has no effect if the process is dead.
  ~SimFiber();

  // Begins `job`, or goes on with it. False: it sleeps.
  bool Run(Task& job);

  Time Now() const override { return process_.NowExact() + overtime_; }
  void Sleep(Duration most) override;
  std::function<void()> Waker() override;
  void FillSecret(std::span<char> bytes) override { process_.FillSecret(bytes); }

 private:
  struct Stack {
    ucontext_t context{};
    const void* bottom = nullptr;
    size_t bytes = 0;
    void* tsan = nullptr;
  };

  static void Main();
  static void Jump(Stack& from, const Stack& to, bool returns);
  void Enter();
  void Wake();

  Process& process_;
  Task wants_to_run_;
  const std::unique_ptr<char[]> memory_;
  Stack own_, caller_;
  Task* job_ = nullptr;  // it has begun, and not ended
  uint64_t sleeps_ = 0;
  bool asleep_ = false, ends_ = false;
  Duration overtime_{0};  // that it has slept since `ends_`
  const std::shared_ptr<SimFiber*> self_ = std::make_shared<SimFiber*>(this);
};

}  // namespace cairn::env::sim
