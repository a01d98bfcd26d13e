#include "src/env/posix/loop_seat.h"

namespace cairn::env::posix {

LoopSeat::LoopSeat(Loop& loop, Lane lane, Loop& main)
    : loop_(loop), all_(lane == kMainLoop ? std::make_shared<All>() : main.seat_->all_) {
  CHECK(all_->loops.at(lane) == nullptr, "this lane exists already");
  number = lane;
  all_->loops[lane] = &loop;
}

LoopSeat::~LoopSeat() {
  all_->loops[number] = nullptr;
  if (current == this) current = nullptr;
}

void LoopSeat::Sleep() {
  alone = false;
  all_->lock.Leave(number);
  WakeOthers();
}

void LoopSeat::Awake() {
  current = this;
  waited_ = all_->lock.Share(number);
}

void LoopSeat::BeforeTask(bool io) {
  if (number == kMainLoop && !io) return StopOthers(Others::kBetweenTasks);
  // It gives way once in a turn. Otherwise a busy main loop would leave it only single tasks.
  if (alone || waited_ || !all_->lock.claimed()) return;
  Sleep();
  Awake();
  loop_.now_ = NowExact();
}

void LoopSeat::StopOthers(Others where) {
  if (alone && others_ >= where) return;
  all_->lock.Claim(number, where);
  alone = true;
  others_ = where;
  loop_.now_ = NowExact();  // the others' objects have seen later times
}

void LoopSeat::ResumeOthers() {
  if (std::exchange(alone, false)) all_->lock.Unclaim();
  WakeOthers();
}

void LoopSeat::MarkSocketAsIo() {
  if (loop_.IsRegistered(loop_.dispatched_)) loop_.slots_[loop_.dispatched_.slot].io = true;
}

void LoopSeat::WakeOthers() {
  for (size_t lane = 0; to_wake_.any(); to_wake_.reset(lane++)) {
    Loop* const other = to_wake_[lane] ? all_->loops[lane] : nullptr;
    if (other != nullptr) other->WakeUp(std::unique_lock(other->mutex_));
  }
}

}  // namespace cairn::env::posix
