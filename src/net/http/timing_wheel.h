// TimingWheel: for a very large number of timers that are nearly always disarmed before they fire,
// such as deadlines of requests. Arming and disarming cost a few pointer writes and no memory. The
// precision is one tick. It is a hashed wheel with intrusive lists: Varghese and Lauck, 1987,
// scheme 6.
#pragma once

#include <array>
#include <cstddef>
#include <cstdint>

#include "src/env/timer.h"

namespace cairn::http {

class TimingWheel {
  struct ListNode {
    ListNode* prev = this;
    ListNode* next = this;
    void Unlink() {
      prev->next = next;
      next->prev = prev;
      prev = next = this;
    }
    void Append(ListNode* item) {
      item->prev = prev;
      item->next = this;
      prev->next = item;
      prev = item;
    }
  };

 public:
  // Disarms itself when destroyed. Must not be armed on two wheels.
  class Timer : private ListNode {
   public:
    Timer() = default;
    Timer(const Timer&) = delete;
    Timer& operator=(const Timer&) = delete;
    virtual ~Timer() { Unlink(); }
    // Runs at the armed time or up to one tick later. It may arm, disarm and destroy any timer,
    // including this one.
    virtual void OnTimer() = 0;
    bool armed() const { return prev != this; }
    env::Time at() const { return at_; }
    void Disarm() { Unlink(); }

   private:
    friend class TimingWheel;
    env::Time at_ = env::Time::Never();
  };

  TimingWheel(env::Executor& executor, env::Duration tick) : executor_(executor), tick_(tick) {}
  TimingWheel(const TimingWheel&) = delete;
  TimingWheel& operator=(const TimingWheel&) = delete;
  ~TimingWheel();

  // Replaces an earlier time. Time::Never() disarms.
  void Arm(Timer& timer, env::Time at);

 private:
  static constexpr int64_t kSlots = 512;
  void Insert(Timer& timer, int64_t tick);
  void WakeAt(int64_t tick);
  void OnWake();

  env::Executor& executor_;
  env::Duration tick_;
  std::array<ListNode, kSlots> slots_;
  int64_t done_tick_ = -1;         // every tick up to this one has fired
  int64_t wake_tick_ = INT64_MAX;  // of the scheduled wake-up
  env::Timer wake_{executor_};
};

}  // namespace cairn::http
