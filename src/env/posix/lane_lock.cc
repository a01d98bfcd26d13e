#include "src/env/posix/lane_lock.h"

#include <algorithm>

namespace cairn::env::posix {

bool LaneLock::Share(Lane seat) {
  seats_[seat].running = true;
  if (!claimed_) return false;
  std::unique_lock lock(mutex_);
  Await(seat, Wish::kShare, lock);
  return true;
}

void LaneLock::Leave(Lane seat) {
  seats_[seat].running = false;
  if (!claimed_) return;
  const std::lock_guard lock(mutex_);
  if (holder_ == &seats_[seat]) holder_ = nullptr;
  Advance();
}

void LaneLock::Claim(Lane seat, LaneLoop::Others where) {
  std::unique_lock lock(mutex_);
  claimed_ = true;
  holder_ = nullptr;
  Await(seat, where == LaneLoop::Others::kMayBeInEnter ? Wish::kEnter : Wish::kStop, lock);
}

void LaneLock::Unclaim() {
  const std::lock_guard lock(mutex_);
  holder_ = nullptr;
  Advance();
}

void LaneLock::Await(Lane seat, Wish wish, std::unique_lock<std::mutex>& lock) {
  Seat& own = seats_[seat];
  own.running = false;
  own.wish = wish;
  Advance();
  own.granted.wait(lock, [&own] { return own.wish == Wish::kNone; });
}

void LaneLock::Advance() {
  if (holder_ != nullptr) return;
  const auto grant = [](Seat& seat) {
    seat.running = true;
    seat.wish = Wish::kNone;
    seat.granted.notify_one();
  };
  Seat& first = *std::ranges::min_element(seats_, {}, &Seat::wish);
  if (first.wish < Wish::kShare) {
    if (std::ranges::any_of(seats_, [](const Seat& seat) { return seat.running.load(); })) return;
    holder_ = &first;
    return grant(first);
  }
  claimed_ = false;
  for (Seat& seat : seats_) {
    if (seat.wish == Wish::kShare) grant(seat);
  }
}

}  // namespace cairn::env::posix
