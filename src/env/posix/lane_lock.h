// LaneLock: the lock behind src/env/lanes.h. Each loop has a seat, and shares the lock while it is
// awake. Sharing writes to no common memory, unless a loop claims the lock for itself.
//
// Nobody starves. Only sharers can claim, and those who wait to share enter after the last claim.
#pragma once

#include <array>
#include <atomic>
#include <condition_variable>
#include <cstdint>
#include <mutex>

#include "src/env/lanes.h"

namespace cairn::env::posix {

// Each seat is used by one thread.
class LaneLock {
 public:
  // Between two tasks. Returns whether it had to wait.
  bool Share(Lane seat);
  // Ends sharing, or running alone. Between two tasks.
  void Leave(Lane seat);
  // A sharer, or the one who runs alone already, waits until it does so with the others `where`.
  void Claim(Lane seat, LaneLoop::Others where);
  // From running alone back to sharing. It never waits.
  void Unclaim();
  // Whether sharers should Leave soon.
  bool claimed() const { return claimed_.load(std::memory_order_relaxed); }

 private:
  // In the order in which they are granted. So all tasks that are half done end first.
  enum class Wish : uint8_t { kEnter, kStop, kShare, kNone };
  struct alignas(64) Seat {
    std::atomic<bool> running{false};
    Wish wish = Wish::kNone;  // guarded by mutex_
    std::condition_variable granted;
  };

  void Await(Lane seat, Wish wish, std::unique_lock<std::mutex>& lock);
  void Advance();

  // A sharer sets `running` and then reads this. A claimant sets this and then reads `running`. So at
  // least one of them sees the other.
  alignas(64) std::atomic<bool> claimed_{false};
  std::array<Seat, kMostLanes + 1> seats_;
  std::mutex mutex_;
  const Seat* holder_ = nullptr;  // guarded by mutex_
};

}  // namespace cairn::env::posix
