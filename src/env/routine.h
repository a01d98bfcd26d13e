// Routine: a coroutine with a result, for work that waits. Future: the result of a callback, for a
// routine to wait for. docs/internals/loop.md#background-work has an example.
//
// Use them on one thread. Destroying a routine cancels it where it waits, and with it all that it
// waits for. So an owner needs no guards.
//
// GCC 12 miscompiles `co_await` in conditions, and beside temporary lambdas or aggregates. So give
// it a statement of its own, and name such arguments first. tests/system_use_test.py checks that.
#pragma once

#include <coroutine>
#include <cstddef>
#include <map>
#include <memory>
#include <optional>
#include <type_traits>
#include <utility>

#include "src/env/executor.h"

namespace cairn::env {

struct Nothing {};

namespace routine_internal {

// A routine that ends returns to whoever resumed it, and only that one resumes the caller. A direct
// transfer would fill the stack in builds without tail calls.
struct Frame {
  static std::suspend_always initial_suspend() { return {}; }
  static std::suspend_always final_suspend() noexcept { return {}; }
  static void unhandled_exception() { CHECK(false, "a routine has thrown"); }

  void Resume() {
    started = running = true;
    self.resume();
    running = false;
    if (self.done() && then) std::exchange(then, nullptr)();
  }

  std::coroutine_handle<> self;
  Task then;  // may destroy this frame
  bool started = false, running = false;
};

template <class T>
struct Returns : Frame {
  void return_value(T value) { result.emplace(std::move(value)); }
  std::optional<T> result;
};
template <>
struct Returns<void> : Frame {
  static void return_void() {}
};

}  // namespace routine_internal

// It starts when it is awaited, or by Start. Parameters that are references must outlive it.
template <class T = void>
class [[nodiscard]] Routine {
 public:
  struct promise_type : routine_internal::Returns<T> {
    Routine get_return_object() {
      this->self = std::coroutine_handle<promise_type>::from_promise(*this);
      return Routine(this);
    }
  };

  Routine(Routine&& other) noexcept : frame_(std::exchange(other.frame_, nullptr)) {}
  ~Routine() {
    if (frame_ == nullptr) return;
    CHECK(!frame_->running, "a routine destroys itself");
    frame_->self.destroy();
  }

  // Runs it until it waits. `then` runs at its end, perhaps inside this call, and may destroy it.
  // Without `then`, it may still be awaited.
  void Start(Task then = nullptr) {
    frame_->then = std::move(then);
    frame_->Resume();
  }
  bool done() const { return frame_->self.done(); }
  const auto& result() const { return frame_->result.value(); }

  // Only once, and by the routine that owns it.
  auto operator co_await() const { return Awaiter{frame_}; }

 private:
  struct Awaiter {
    bool await_ready() const {
      if (!frame->started) frame->Resume();
      return frame->self.done();
    }
    template <class Promise>
    void await_suspend(std::coroutine_handle<Promise> caller) const {
      frame->then = [waiter = &caller.promise()] { waiter->Resume(); };
    }
    T await_resume() const {
      if constexpr (!std::is_void_v<T>) return *std::move(frame->result);
    }

    promise_type* frame;
  };

  explicit Routine(promise_type* frame) : frame_(frame) {}

  promise_type* frame_;
};

// Keep it in the routine that awaits it.
template <class T = Nothing>
class [[nodiscard]] Future {
 public:
  Future() = default;
  Future(Future&&) noexcept = default;

  // A callback that makes a T of its arguments. The routine goes on inside its first call. Further
  // calls do nothing, and so do those after the future is gone.
  auto Setter() const {
    return [weak = std::weak_ptr(state_)](auto&&... value) {
      const std::shared_ptr<State> state = weak.lock();
      if (state == nullptr || state->value) return;
      state->value.emplace(std::forward<decltype(value)>(value)...);
      if (state->waiter != nullptr) state->waiter->Resume();
    };
  }

  auto operator co_await() const { return Awaiter{state_.get()}; }

 private:
  struct State {
    std::optional<T> value;
    routine_internal::Frame* waiter = nullptr;
  };
  struct Awaiter {
    bool await_ready() const { return state->value.has_value(); }
    template <class Promise>
    void await_suspend(std::coroutine_handle<Promise> caller) const {
      state->waiter = &caller.promise();
    }
    T await_resume() const { return *std::move(state->value); }

    State* state;
  };

  std::shared_ptr<State> state_ = std::make_shared<State>();
};

inline Future<> Sleep(Executor& executor, Duration time) {
  Future<> over;
  executor.Schedule(executor.Now() + time, over.Setter());
  return over;
}

inline Future<> NextTurn(Executor& executor) {
  Future<> turn;
  executor.Post(turn.Setter());
  return turn;
}

// Routines that run side by side, one for each key. One other routine may wait for them.
template <class Key>
class RoutineSet {
 public:
  RoutineSet() = default;
  RoutineSet(const RoutineSet&) = delete;
  RoutineSet& operator=(const RoutineSet&) = delete;

  // Does nothing if one with this key runs.
  void Start(const Key& key, Routine<> routine) {
    const auto [at, added] = running_.try_emplace(key, std::move(routine));
    if (!added) return;
    at->second.Start([this, ended = at] {
      running_.erase(ended);
      if (on_ended_) std::exchange(on_ended_, nullptr)();
    });
  }
  size_t size() const { return running_.size(); }
  bool empty() const { return running_.empty(); }

  Future<> OneEnded() {
    Future<> ended;
    on_ended_ = ended.Setter();
    return ended;
  }
  Routine<> AllEnded() {
    while (!empty()) co_await OneEnded();
  }

 private:
  std::map<Key, Routine<>> running_;
  Task on_ended_;
};

}  // namespace cairn::env
