// BackgroundWork: work that an object runs on a worker's thread. When the object is destroyed, the
// work is told to stop, and its completion does not run.
#pragma once

#include <atomic>
#include <memory>
#include <optional>
#include <type_traits>
#include <utility>

#include "src/env/executor.h"

namespace cairn::member {

class BackgroundWork {
 public:
  // `worker` outlives it. Several objects may share one; their work runs in the order of the calls.
  explicit BackgroundWork(env::Worker& worker) : worker_(worker) {}
  BackgroundWork(const BackgroundWork&) = delete;
  BackgroundWork& operator=(const BackgroundWork&) = delete;
  ~BackgroundWork() { *stop_ = true; }

  // Runs `work(stop)` on the worker, then `done(result)` on the loop. `stop` becomes true when the
  // result is no longer needed.
  template <typename Work, typename Done>
  void Run(Work work, Done done) {
    using Made = std::invoke_result_t<Work&, const std::atomic<bool>&>;
    auto made = std::make_shared<std::optional<Made>>();
    worker_.Run([work = std::move(work), stop = stop_, made]() mutable { *made = work(*stop); },
                Guard([done = std::move(done), made]() mutable { done(*std::move(*made)); }));
  }

  // Wraps `callback` for somebody else to call on the loop. It does nothing once this object is
  // destroyed.
  template <typename Callback>
  auto Guard(Callback callback) const {
    return [stop = stop_, callback = std::move(callback)](auto&&... arguments) mutable {
      if (!*stop) callback(std::forward<decltype(arguments)>(arguments)...);
    };
  }

 private:
  env::Worker& worker_;
  const std::shared_ptr<std::atomic<bool>> stop_ = std::make_shared<std::atomic<bool>>(false);
};

}  // namespace cairn::member
