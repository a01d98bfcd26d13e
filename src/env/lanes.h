// Lanes: the loops on which a member's groups run side by side (docs/internals/loop.md). Each object
// belongs to the main loop or to one lane. The rules are those of a lock for readers and writers:
//
// - A task of the main loop runs *alone*, while all lanes wait between two tasks. It may use anything.
// - A task of a lane may use its lane's objects, and read those of the main loop. For anything else it
//   posts a task, or calls Enter.
// - The transport and the log run on the main loop's thread, but beside the lanes (Executor::io). So
//   lanes must not even read their state.
//
// Without lanes, and on all other threads, these functions do nothing. Hold no mutex when you call them.
#pragma once

#include <utility>

#include "src/env/executor.h"

namespace cairn::env {

// The main loop or a lane, as its own tasks see it. For the implementations of Executor.
class LaneLoop {
 public:
  enum class Others : uint8_t { kMayBeInEnter, kBetweenTasks };

  virtual void StopOthers(Others where) = 0;
  virtual void ResumeOthers() = 0;
  virtual void MarkSocketAsIo() {}

  static inline constinit thread_local LaneLoop* current = nullptr;

  Lane number = kMainLoop;
  bool alone = false;
  bool acts_for_main = false;  // within a callback of OnMain

 protected:
  ~LaneLoop() = default;
};

inline Lane CurrentLane() {
  return LaneLoop::current != nullptr ? LaneLoop::current->number : kMainLoop;
}
inline bool RunsAlone() { return LaneLoop::current == nullptr || LaneLoop::current->alone; }

// The task is about to use objects of `owner`. If that is another loop, this one runs alone for the
// rest of its turn. That is slow, so it is for rare work.
//
// No task of the main loop runs during the call, so no group closes. But another lane may Enter first,
// or wait in its own Enter. So call this only where any callback could run, and on another lane do
// only what a callback may. Code that will use another lane enters at its beginning.
inline void Enter(Lane owner) {
  LaneLoop* const loop = LaneLoop::current;
  if (loop != nullptr && loop->number != owner && !loop->alone) [[unlikely]]
    loop->StopOthers(LaneLoop::Others::kMayBeInEnter);
}
inline void EnterMain() { Enter(kMainLoop); }

// Gives the task all rights of the main loop. Any other task may run during the call, and may close
// groups. So call it where a task could begin, and look things up afterwards.
inline void StopLanes() {
  if (LaneLoop::current != nullptr) LaneLoop::current->StopOthers(LaneLoop::Others::kBetweenTasks);
}
// Ends that before the turn ends, and wakes the loops to which this one has posted. No task of the
// main loop runs during the call.
inline void ResumeLanes() {
  if (LaneLoop::current != nullptr) LaneLoop::current->ResumeOthers();
}
// Within an event of a stream: its later events are like the tasks of Executor::io.
inline void MarkSocketAsIo() {
  if (LaneLoop::current != nullptr) LaneLoop::current->MarkSocketAsIo();
}

// Wraps a callback that uses objects of other loops, for an object on a lane. Put it outside of any
// Lifetime::Guard.
template <class Callback>
auto OnMain(Callback callback) {
  return [callback = std::move(callback)](auto&&... arguments) mutable {
    EnterMain();
    LaneLoop* const loop = LaneLoop::current;
    const bool before = loop != nullptr && std::exchange(loop->acts_for_main, true);
    callback(std::forward<decltype(arguments)>(arguments)...);
    if (loop != nullptr) loop->acts_for_main = before;
  };
}

// An object of `owner` calls this when it takes a completion. So its callers need not know its lane.
template <class Done>
void TakeOn(Lane owner, Done& done) {
  Enter(owner);
  if (owner != kMainLoop && (CurrentLane() != owner || LaneLoop::current->acts_for_main) && done)
      [[unlikely]]
    done = OnMain(std::move(done));
}

}  // namespace cairn::env
