// Lifetime: a member of an object whose callbacks may outlive it. Use it on one thread.
#pragma once

#include <atomic>
#include <memory>
#include <utility>

namespace cairn {

class Lifetime {
 public:
  Lifetime() = default;
  Lifetime(const Lifetime&) = delete;
  Lifetime& operator=(const Lifetime&) = delete;
  ~Lifetime() { ended_->store(true, std::memory_order_relaxed); }

  // Wraps `callback`. It does nothing once this object is destroyed.
  template <class Callback>
  auto Guard(Callback callback) const {
    return [flag = ended_, callback = std::move(callback)](auto&&... arguments) mutable {
      if (flag != nullptr && !flag->load(std::memory_order_relaxed))
        callback(std::forward<decltype(arguments)>(arguments)...);
    };
  }
  // Becomes true when this object is destroyed. Long work on another thread reads it to stop early.
  std::shared_ptr<const std::atomic<bool>> ended() const { return ended_; }

 private:
  const std::shared_ptr<std::atomic<bool>> ended_ = std::make_shared<std::atomic<bool>>(false);
};

}  // namespace cairn
