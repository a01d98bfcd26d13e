// Loop: env::Executor as a single epoll loop, on the thread that calls Run.
//
// A turn has these steps:
//
// 1. Wait for sockets until the next timer is due, or not at all if work is waiting.
// 2. Run the handlers of ready sockets.
// 3. Run the timers that are due.
// 4. Run the tasks posted before the turn began.
// 5. Run turn-end tasks until none is left.
//
// Sockets are watched edge-triggered and, where possible, registered once for their whole life. A
// request then costs one read, one write and a share of one epoll_wait. In return, a handler that
// stops reading before the socket is empty must call Wake.
#pragma once

#include <sys/epoll.h>

#include <array>
#include <atomic>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <mutex>
#include <span>
#include <string_view>
#include <thread>
#include <vector>

#include "src/base/random.h"
#include "src/base/status.h"
#include "src/env/executor.h"
#include "src/env/posix/timers.h"
#include "src/env/posix/worker.h"

namespace cairn::env::posix {

// Receives the events of a file descriptor.
class FdHandler {
 public:
  // `events` as reported by epoll, or 0 if the handler asked to be woken.
  virtual void OnReady(uint32_t events) = 0;

 protected:
  ~FdHandler() = default;
};

// Identifies a registered handler. The generation distinguishes it from later handlers in the same
// slot, so events for a destroyed handler are dropped.
struct FdToken {
  uint32_t slot = 0;
  uint32_t generation = 0;  // 0: none
};

class Loop final : public Executor {
 public:
  // Aborts if the system refuses an epoll descriptor, because nothing can run without one.
  Loop();
  Loop(const Loop&) = delete;
  Loop& operator=(const Loop&) = delete;
  ~Loop() override;

  // Runs turns until Stop is called. The turn that notices Stop is finished.
  void Run();
  // Runs one turn. Waits at most `max_wait` for an event.
  void RunTurn(Duration max_wait);
  // May be called from any thread and from a signal handler.
  void Stop();

  // On the thread of `main`, before this loop runs. It then uses the worker threads of `main`. Loops
  // that are joined so wake each other at the end of their turns, so that each gets its tasks at once.
  void BecomeLane(Lane lane, Loop& main);

  Time Now() const override;
  Time NowExact() const override;
  Time BootTime() const override;
  int64_t UnixNanos() const override;
  void Post(Task task) override;
  void AtTurnEnd(Task task) override;
  TimerId Schedule(Time at, Task task) override;
  bool Cancel(TimerId id) override;
  std::unique_ptr<Worker> NewWorker(std::string_view name, Priority priority) override;
  Random& random() override;
  void FillSecret(std::span<char> bytes) override;
  Lane lane() const override { return lane_; }
  bool IsCurrent() const override;

  // --- For the network, the signal watcher and similar code. Only on the loop's thread. ---
  FdToken Register(FdHandler* handler);
  // The handler gets no more events. The caller must first unwatch or close its descriptor.
  void Unregister(FdToken token);
  bool IsRegistered(FdToken token) const {
    return token.slot < slots_.size() && slots_[token.slot].generation == token.generation &&
           slots_[token.slot].handler != nullptr;
  }
  Status Watch(FdToken token, int fd, uint32_t events);
  void ChangeWatch(FdToken token, int fd, uint32_t events);
  void Unwatch(int fd);
  // Calls OnReady(0) in the next turn, once, however often it is requested.
  void Wake(FdToken token);
  // After this many whole turns, each socket that is ready now has been handled.
  size_t turns_for_all_sockets() const { return slots_.size() / kEventsPerTurn + 1; }
  // The buffer that all sockets read into. Its contents are valid during one handler call.
  std::span<char> read_buffer() { return {read_buffer_.get(), kReadBufferBytes}; }

 private:
  static constexpr size_t kReadBufferBytes = 128 * 1024;
  static constexpr size_t kEventsPerTurn = 512;

  struct Slot {
    FdHandler* handler = nullptr;
    uint32_t generation = 1;
    bool woken = false;  // is in woken_
  };

  void WakeUp(std::unique_lock<std::mutex> lock);

  int Wait(Time until);
  int WaitForEvents(Duration timeout);
  void Dispatch(FdToken token, uint32_t events);
  void RunWoken();
  void RunTimers();
  void RunPosted();
  void RunTurnEnd();

  const int epoll_fd_;
  const int event_fd_;  // written to wake the loop; watched edge-triggered, so it is never read
  std::atomic<bool> stop_{false};
  bool has_pwait2_ = true;  // epoll_pwait2 (Linux 5.11): timeouts finer than a millisecond
  Time now_;
  Random random_;
  std::atomic<std::thread::id> thread_{std::thread::id()};  // while Run runs
  Lane lane_ = kMainLoop;
  Loop* main_ = nullptr;        // of a lane, and of its main loop too
  std::vector<Loop*> to_wake_;  // at the end of this turn

  std::vector<Slot> slots_;
  std::vector<uint32_t> free_slots_;
  std::vector<FdToken> woken_;
  std::vector<FdToken> waking_;  // the part of woken_ that the current turn handles
  TimerQueue timers_;
  WorkerPools workers_;
  std::vector<Task> turn_end_;
  std::vector<Task> running_;  // the part of posted_ that the current turn handles
  std::array<epoll_event, kEventsPerTurn> events_;
  std::unique_ptr<char[]> read_buffer_;

  std::mutex mutex_;
  std::vector<Task> posted_;  // guarded by mutex_
  bool asleep_ = false;       // guarded by mutex_: the loop waits or is about to wait
};

}  // namespace cairn::env::posix
