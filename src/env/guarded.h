// Guarded: a value that several loops change, with its mutex. Hold it briefly, and call no other
// object meanwhile.
#pragma once

#include <mutex>

namespace cairn::env {

template <class T>
class Guarded {
 public:
  class Locked {
   public:
    T* operator->() const { return &value_; }
    T& operator*() const { return value_; }

   private:
    friend Guarded;
    explicit Locked(Guarded& of) : lock_(of.mutex_), value_(of.value_) {}
    const std::lock_guard<std::mutex> lock_;
    T& value_;
  };

  Locked Lock() { return Locked(*this); }

 private:
  std::mutex mutex_;
  T value_{};
};

}  // namespace cairn::env
