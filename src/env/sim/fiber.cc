#include "src/env/sim/fiber.h"

#include <utility>

// The sanitizers must know the stack in use. Without them, these are null.
extern "C" {
// NOLINTBEGIN(bugprone-reserved-identifier,readability-identifier-naming)
[[gnu::weak]] void __sanitizer_start_switch_fiber(void** fake_stack, const void* bottom,
                                                  size_t bytes);
[[gnu::weak]] void __sanitizer_finish_switch_fiber(void* fake_stack, const void** old_bottom,
                                                   size_t* old_bytes);
[[gnu::weak]] void* __tsan_get_current_fiber();
[[gnu::weak]] void* __tsan_create_fiber(unsigned flags);
[[gnu::weak]] void __tsan_destroy_fiber(void* fiber);
[[gnu::weak]] void __tsan_switch_to_fiber(void* fiber, unsigned flags);
// NOLINTEND(bugprone-reserved-identifier,readability-identifier-naming)
}

namespace cairn::env::sim {
namespace {

constexpr size_t kFiberStackBytes = 1 << 20;

}  // namespace

SimFiber::SimFiber(Process& process, Task wants_to_run)
    : process_(process),
      wants_to_run_(std::move(wants_to_run)),
      memory_(std::make_unique_for_overwrite<char[]>(kFiberStackBytes)) {
  own_.bottom = memory_.get();
  own_.bytes = kFiberStackBytes;
  if (__tsan_create_fiber != nullptr) own_.tsan = __tsan_create_fiber(0);
  CHECK(getcontext(&own_.context) == 0);
  own_.context.uc_stack = {.ss_sp = memory_.get(), .ss_flags = 0, .ss_size = kFiberStackBytes};
  makecontext(&own_.context, Main, 0);
}

SimFiber::~SimFiber() {
  ends_ = true;
  if (job_ != nullptr) Enter();
  Enter();
  if (own_.tsan != nullptr) __tsan_destroy_fiber(own_.tsan);
}

bool SimFiber::Run(Task& job) {
  job_ = &job;
  Enter();
  return job_ == nullptr;
}

void SimFiber::Enter() {
  if (own_.tsan != nullptr) caller_.tsan = __tsan_get_current_fiber();
  Fiber* const outer = std::exchange(current, this);
  Jump(caller_, own_, /*returns=*/true);
  current = outer;
}

// It ends when it is entered without a job.
void SimFiber::Main() {
  SimFiber& fiber = *static_cast<SimFiber*>(current);
  if (__sanitizer_finish_switch_fiber != nullptr)
    __sanitizer_finish_switch_fiber(nullptr, &fiber.caller_.bottom, &fiber.caller_.bytes);
  while (fiber.job_ != nullptr) {
    (*fiber.job_)();
    fiber.job_ = nullptr;
    Jump(fiber.own_, fiber.caller_, /*returns=*/true);
  }
  Jump(fiber.own_, fiber.caller_, /*returns=*/false);
}

void SimFiber::Jump(Stack& from, const Stack& to, bool returns) {
  void* fake_stack = nullptr;
  if (__sanitizer_start_switch_fiber != nullptr)
    __sanitizer_start_switch_fiber(returns ? &fake_stack : nullptr, to.bottom, to.bytes);
  if (to.tsan != nullptr) __tsan_switch_to_fiber(to.tsan, 0);
  CHECK(swapcontext(&from.context, &to.context) == 0);
  if (__sanitizer_finish_switch_fiber != nullptr)
    __sanitizer_finish_switch_fiber(fake_stack, nullptr, nullptr);
}

void SimFiber::Sleep(Duration most) {
  if (ends_) {
    overtime_ += most;
    CHECK(overtime_ < seconds(3600), "a job does not end with its worker");
    return;
  }
  asleep_ = true;
  process_.world().At(process_.Moment() + most, [weak = std::weak_ptr(self_), sleep = ++sleeps_] {
    if (const auto self = weak.lock(); self != nullptr && (*self)->sleeps_ == sleep)
      (*self)->Wake();
  });
  Jump(own_, caller_, /*returns=*/true);
}

std::function<void()> SimFiber::Waker() {
  return [weak = std::weak_ptr(self_)] {
    if (const auto self = weak.lock()) (*self)->Wake();
  };
}

void SimFiber::Wake() {
  if (std::exchange(asleep_, false) && !ends_) wants_to_run_();
}

}  // namespace cairn::env::sim
