// Routine: a coroutine that returns an errno. The model kernel and its programs block in the middle
// of their work, as the real ones do. It starts when it is awaited, and ends with its owner.
#pragma once

#include <coroutine>
#include <cstdlib>
#include <utility>

namespace cairn::sim::fs {

class [[nodiscard]] Routine {
 public:
  struct promise_type;
  using Handle = std::coroutine_handle<promise_type>;

  struct Return : std::suspend_always {
    static std::coroutine_handle<> await_suspend(Handle ended) noexcept {
      return ended.promise().caller;
    }
  };
  struct promise_type {
    Routine get_return_object() { return Routine(Handle::from_promise(*this)); }
    static std::suspend_always initial_suspend() { return {}; }
    static Return final_suspend() noexcept { return {}; }
    void return_value(int value) { result = value; }
    static void unhandled_exception() { std::abort(); }

    int result = 0;
    std::coroutine_handle<> caller = std::noop_coroutine();
  };

  Routine(Routine&& other) noexcept : handle_(std::exchange(other.handle_, {})) {}
  ~Routine() {
    if (handle_) handle_.destroy();
  }

  // For one that nobody awaits.
  void Start() { handle_.resume(); }
  bool done() const { return handle_.done(); }

  static bool await_ready() { return false; }
  Handle await_suspend(std::coroutine_handle<> caller) {
    handle_.promise().caller = caller;
    return handle_;
  }
  int await_resume() const { return handle_.promise().result; }

 private:
  explicit Routine(Handle handle) : handle_(handle) {}

  Handle handle_;
};

}  // namespace cairn::sim::fs
