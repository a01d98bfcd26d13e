// Messages between the loops of a process (docs/internals/loop.md#messages). Each object lives on
// one loop, and other loops reach it only through these. Within one loop, they are plain calls.
//
// `from` is the caller's executor. `to` must exist during the call, so it is never that of a group
// on another loop. Messages to a loop run in the order in which they were sent, whoever sent them.
//
// The other loop destroys what it is sent, and may drop a reply. So capture values, guards and
// pointers, but nothing whose destructor needs the caller's loop.
#pragma once

#include <functional>
#include <memory>
#include <optional>
#include <type_traits>
#include <utility>

#include "src/env/executor.h"
#include "src/env/routine.h"

namespace cairn::env {

inline bool SameLoop(Executor& one, Executor& other) { return &one.loop() == &other.loop(); }

// Runs `task` on `to`: inside this call if that is the caller's loop, or else in a later turn.
template <class Work>
void Dispatch(Executor& from, Executor& to, Work task) {
  from.AssertCurrent();
  if (SameLoop(from, to)) return task();
  to.Post(std::move(task));
}

// The way back to the asker. Only its first call counts.
template <class T>
using Reply = std::function<void(T)>;

// Dispatches `work`, and then `done` back to `from` with its result. `work` either returns a T, or
// takes a Reply<T> and calls it on `to`, at once or later. If `from` is a group's executor and the
// group has closed meanwhile, a `done` from another loop is dropped.
template <class T, class Work, class Done>
void Ask(Executor& from, Executor& to, Work work, Done done) {
  struct Answer {
    std::optional<T> value;
    Done done;
  };
  auto answer = std::make_unique<Answer>(Answer{std::nullopt, std::move(done)});
  std::optional<T>* const value = &answer->value;
  Task finish = [own = std::move(answer)] { own->done(*std::move(own->value)); };
  Executor* const home = SameLoop(from, to) ? nullptr : &from.loop();
  if (home != nullptr) finish = from.Scoped(std::move(finish));
  Reply<T> reply = [home, value, once = std::make_shared<Task>(std::move(finish))](T result) {
    if (!*once) return;
    value->emplace(std::move(result));
    Task then = std::exchange(*once, nullptr);
    home != nullptr ? home->Post(std::move(then)) : then();
  };
  Dispatch(from, to, [run = std::move(work), back = std::move(reply)]() mutable {
    if constexpr (std::is_invocable_v<Work&>) {
      back(run());
    } else {
      run(std::move(back));
    }
  });
}

// The same for a routine.
template <class T, class Work>
Future<T> Ask(Executor& from, Executor& to, Work work) {
  Future<T> answer;
  Ask<T>(from, to, std::move(work), answer.Setter());
  return answer;
}

}  // namespace cairn::env
