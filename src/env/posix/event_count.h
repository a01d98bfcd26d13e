// EventCount: lets many threads sleep until an atomic condition holds. After a condition variable
// wakes them, each would queue for its mutex, and make a second system call to pass that on.
#pragma once

#include <linux/futex.h>
#include <sys/syscall.h>
#include <unistd.h>

#include <atomic>
#include <climits>
#include <cstdint>

namespace cairn::env::posix {

class EventCount {
 public:
  void Await(const std::atomic<bool>& condition) {
    // The kernel returns at once if a Notify has come since `seen`.
    for (uint32_t seen = count_; !condition; seen = count_)
      ::syscall(SYS_futex, &count_, FUTEX_WAIT_PRIVATE, seen, nullptr);
  }
  // Call it after setting conditions.
  void Notify() {
    ++count_;
    ::syscall(SYS_futex, &count_, FUTEX_WAKE_PRIVATE, INT_MAX);
  }

 private:
  std::atomic<uint32_t> count_ = 0;
};

}  // namespace cairn::env::posix
