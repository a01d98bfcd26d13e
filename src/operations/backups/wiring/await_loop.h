// AwaitLoop: lets a thread that may block, such as a backup's, wait for work on a member's loop.
#pragma once

#include <functional>
#include <future>
#include <memory>
#include <optional>
#include <utility>

#include "src/base/lifetime.h"
#include "src/base/status.h"
#include "src/env/executor.h"
#include "src/env/fiber.h"

namespace cairn::backup {

// Runs `begin` on the loop while `owner` lives, and gives it a callback for the result. A store that
// closes may drop that callback, so this returns nothing once `gives_up` holds.
template <class T, class Begin>
std::optional<Result<T>> AwaitLoop(env::Executor& loop, const Lifetime& owner, Begin begin,
                                   const std::function<bool()>& gives_up) {
  const auto promise = std::make_shared<std::promise<Result<T>>>();
  std::future<Result<T>> answer = promise->get_future();
  env::Fiber* const fiber = env::Fiber::current;
  const std::function<void()> wake = fiber != nullptr ? fiber->Waker() : nullptr;
  loop.Post(owner.Guard([promise, wake, run = std::move(begin)] {
    run([promise, wake](Result<T> result) {
      promise->set_value(std::move(result));
      if (wake) wake();
    });
  }));
  while (!gives_up()) {
    env::Duration wait = env::milliseconds(50);
    if (fiber != nullptr) fiber->Sleep(std::exchange(wait, {}));
    if (answer.wait_for(wait) == std::future_status::ready) return answer.get();
  }
  return std::nullopt;
}

}  // namespace cairn::backup
