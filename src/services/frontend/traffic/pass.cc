#include "src/services/frontend/traffic/pass.h"

#include <algorithm>
#include <functional>
#include <utility>

namespace cairn::traffic {
namespace {

constexpr env::Duration kTurnsTick = env::milliseconds(10);
// A timer that is later than this shows that the loop has too much work, or too little CPU.
constexpr env::Duration kMostLateness = env::milliseconds(2);
// A wait ends this soon after its limit was changed.
constexpr env::Duration kRecheckBooking = env::seconds(1);

}  // namespace

// ---- Pass

void Pass::SetUser(std::string_view user) {
  if (meter_ == nullptr || user == user_ || waits()) return;
  Leave(/*refund=*/false);
  user_ = user;
  if (turns_ != nullptr) user_hash_ = std::hash<std::string_view>()(user);
}

bool Pass::MayGo(Cost cost, Work work) {
  const env::Time now = executor_.Now();
  if (!waits()) waits_since_ = now;
  limited_ = false;
  if (may_be_limited()) {
    Booking booking = meter_->allowances()->Book(user_, cost, now);
    limited_ = booking.edition != 0;
    if (booking.at > now) {
      if (booking_) booking.at = std::max(booking.at, booking_->at);
      // The bytes of a transfer are paid after they have moved.
      if (cost.requests == 0) booking.spent = {};
      Leave(/*refund=*/false);
      booking_ = booking;
      work_ = work;
      AwaitBooking();
    }
  }
  if (waits()) return false;
  if (turns_ == nullptr) return true;
  if (stage_ == Stage::kRunning && work <= work_ && now < turn_ends_) return true;
  Leave(/*refund=*/false);
  work_ = work;
  return MaybeTakeTurn();
}

bool Pass::MaybeTakeTurn() {
  if (turns_ == nullptr) return true;
  if (meter_->IsShared(user_hash_, executor_.Now()) && work_ != Work::kSlight) turns_->Join(*this);
  return stage_ != Stage::kQueued;
}

void Pass::AwaitBooking() {
  timer_.At(std::min(booking_->at, executor_.Now() + kRecheckBooking), [this] {
    if (executor_.Now() < booking_->at && meter_->allowances()->Stands(user_, *booking_))
      return AwaitBooking();
    Leave(/*refund=*/false);
    if (MaybeTakeTurn()) Wake();
  });
}

void Pass::Leave(bool refund) {
  if (stage_ != Stage::kNoTurn) turns_->Leave(*this);
  if (!booking_) return;
  timer_.Cancel();
  meter_->allowances()->Leave(user_, *booking_, refund);
  booking_.reset();
}

void Pass::Wake() {
  waited_ += executor_.Now() - waits_since_;
  if (then_) std::exchange(then_, nullptr)();
}

void Pass::Hurry() {
  if (!waits()) return;
  then_ = nullptr;
  Leave(/*refund=*/false);
  Wake();
}

void Pass::Record(Event event) {
  if (event.ended) {
    const env::Duration going_on = waits() ? executor_.Now() - waits_since_ : env::Duration(0);
    event.waited = std::min(event.took, (std::exchange(waited_, {}) + going_on).count());
  }
  event.user = user_;
  if (watched()) meter_->Record(event, executor_.UnixNanos());
}

// ---- Turns

bool Turns::Fits(const User& user, const Pass& pass) const {
  return user.used + static_cast<size_t>(pass.work_) <= share_;
}

void Turns::Join(Pass& pass) {
  User& user = users_[{pass.user_, pass.work_}];
  if (user.waiting.empty() && Fits(user, pass)) return Begin(user, pass);
  pass.stage_ = Pass::Stage::kQueued;
  pass.place_ = user.waiting.insert(user.waiting.end(), &pass);
}

void Turns::Begin(User& user, Pass& pass) {
  user.used += static_cast<size_t>(pass.work_);
  most_used_ = std::max(most_used_, user.used);
  pass.stage_ = Pass::Stage::kRunning;
  pass.turn_ends_ = executor_.Now() + kSlice;
  pass.place_ = running_.insert(running_.end(), &pass);
  if (!tick_.waiting()) TickLater();
}

void Turns::Leave(Pass& pass) {
  const auto at = users_.find({pass.user_, pass.work_});
  User& user = at->second;
  if (std::exchange(pass.stage_, Pass::Stage::kNoTurn) == Pass::Stage::kQueued) {
    user.waiting.erase(pass.place_);
  } else {
    running_.erase(pass.place_);
    user.used -= static_cast<size_t>(pass.work_);
  }
  if (!user.waiting.empty()) return admit_.Request();
  if (user.used == 0) users_.erase(at);
}

// A pass that wakes may end any other, so each step looks its user up again.
void Turns::AdmitWaiting() {
  for (auto at = users_.begin(); at != users_.end();) {
    User& user = at->second;
    if (user.waiting.empty() || !Fits(user, *user.waiting.front())) {
      ++at;
      continue;
    }
    const std::pair<std::string, Work> name = at->first;
    Pass& next = *user.waiting.front();
    user.waiting.pop_front();
    Begin(user, next);
    next.Wake();
    at = users_.lower_bound(name);
  }
}

void Turns::TickLater() {
  const env::Time due = executor_.NowExact() + kTurnsTick;
  tick_.At(due, [this, due] { Tick(executor_.NowExact() - due); });
}

void Turns::Tick(env::Duration lateness) {
  const bool lags = lateness > kMostLateness ||
                    std::ranges::any_of(running_, [](const Pass* pass) { return pass->behind_; });
  share_ = lags ? std::max(kLeastShare, std::min(share_, most_used_) * 3 / 4)
                : std::min(kMostShare, share_ + 1 + share_ / 16);
  for (auto at = running_.begin(); at != running_.end();) {
    Pass& pass = **at++;
    if (executor_.Now() >= pass.turn_ends_ + (pass.behind_ ? kLongestTurn : env::Duration(0)))
      Leave(pass);
  }
  most_used_ = 0;
  for (const auto& [name, user] : users_) most_used_ = std::max(most_used_, user.used);
  if (users_.empty()) return;
  admit_.Request();
  TickLater();
}

}  // namespace cairn::traffic
