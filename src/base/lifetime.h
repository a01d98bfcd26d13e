// Lifetime: a member of an object whose callbacks may outlive it. Use it on one thread.
#pragma once

#include <memory>
#include <utility>

namespace cairn {

class Lifetime {
 public:
  Lifetime() = default;
  Lifetime(const Lifetime&) = delete;
  Lifetime& operator=(const Lifetime&) = delete;

  // Wraps `callback`. It does nothing once this object is destroyed.
  template <class Callback>
  auto Guard(Callback callback) const {
    return [token = std::weak_ptr(token_),
            callback = std::move(callback)](auto&&... arguments) mutable {
      if (!token.expired()) callback(std::forward<decltype(arguments)>(arguments)...);
    };
  }

 private:
  const std::shared_ptr<const bool> token_ = std::make_shared<const bool>();
};

}  // namespace cairn
