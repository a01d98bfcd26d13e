// Pass: how one request, or one connection, waits for its user's limit and for its turn.
// Turns: shares a saturated loop evenly among users. docs/internals/traffic.md explains both.
//
// Use them on one loop.
#pragma once

#include <cstddef>
#include <cstdint>
#include <list>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <utility>

#include "src/env/timer.h"
#include "src/services/frontend/traffic/meter.h"

namespace cairn::traffic {

class Pass;

// How much of its user's share a turn takes.
enum class Work : uint8_t { kSlight = 0, kRequest = 1, kBulk = 8 };

// Each user may have a *share* of work in progress, and the rest waits in that user's queue. The share
// shrinks while the loop or the disks lag, and grows otherwise. So it costs nothing on an idle member.
class Turns {
 public:
  // A turn ends after this, unless it waits for the disks. So a slow client holds nobody up.
  static constexpr env::Duration kSlice = env::milliseconds(50);
  // Beyond this the disks are stuck, and holding others back would not help.
  static constexpr env::Duration kLongestTurn = env::seconds(1);
  static constexpr size_t kLeastShare = static_cast<size_t>(Work::kBulk), kMostShare = 4096;

  explicit Turns(env::Executor& executor) : executor_(executor) {}
  size_t share() const { return share_; }

 private:
  friend class Pass;
  struct User {
    size_t used = 0;
    std::list<Pass*> waiting;
  };

  void Join(Pass& pass);
  void Leave(Pass& pass);
  bool Fits(const User& user, const Pass& pass) const;
  void Begin(User& user, Pass& pass);
  void AdmitWaiting();
  void TickLater();
  void Tick(env::Duration lateness);

  env::Executor& executor_;
  // Those that have or await a turn. A user's requests do not queue behind its long bodies.
  std::map<std::pair<std::string, Work>, User> users_;
  std::list<Pass*> running_;
  size_t share_ = kMostShare;
  size_t most_used_ = 0;  // by one user, since the last tick
  env::Timer tick_{executor_};
  env::TurnTask admit_{executor_, [this] { AdmitWaiting(); }};
};

class Pass {
 public:
  // All three outlive it. Without a meter, as in most simulations, it never waits.
  Pass(env::Executor& executor, Meter* meter, Turns* turns = nullptr)
      : executor_(executor), meter_(meter), turns_(meter != nullptr ? turns : nullptr) {}
  Pass(const Pass&) = delete;
  Pass& operator=(const Pass&) = delete;
  ~Pass() { Leave(/*refund=*/true); }

  // A name that no limit has, such as that of an access key, still counts in turns and in tables. It
  // does nothing while the pass waits.
  void SetUser(std::string_view user);
  const std::string& user() const { return user_; }
  bool watched() const { return meter_ != nullptr && meter_->watched(); }
  // False: only turns need to know of the work.
  bool counts() const { return meter_ != nullptr && (meter_->watched() || meter_->has_limits()); }

  // Pays for work. False: it must wait, so call Then. A call during a wait may make that longer.
  bool MayGo(Cost cost, Work work = Work::kSlight);
  // `then` runs in a later turn, unless the pass is destroyed or hurried before. It may destroy it.
  void Then(env::Task then) { then_ = std::move(then); }
  bool waits() const { return booking_ || stage_ == Stage::kQueued; }
  // Whether a new request should get its protocol's "slow down".
  bool QueueIsFull() const { return may_be_limited() && meter_->allowances()->IsFull(user_); }
  // Whether the user had a limit at the last MayGo or Pay.
  bool limited() const { return limited_; }
  // Pays without waiting. The user's next work waits instead.
  void Pay(Cost cost) {
    limited_ = may_be_limited() && meter_->allowances()->Charge(user_, cost, executor_.Now());
  }
  // The work that it waits for is done all the same, so it gets nothing back if it ends meanwhile.
  void ForgoRefund() {
    if (booking_) booking_->spent = {};
  }
  // Ends the wait, because others wait for this client.
  void Hurry();
  // Its bytes wait for the disks.
  void SetBehind(bool behind) { behind_ = behind; }

  // Ask watched() before work that only this needs. It adds the user, and the time of the waits.
  void Record(Event event);

 private:
  friend class Turns;
  enum class Stage : uint8_t { kNoTurn, kQueued, kRunning };

  bool may_be_limited() const {
    return meter_ != nullptr && meter_->has_limits() && !user_.empty();
  }
  void AwaitBooking();
  bool MaybeTakeTurn();
  void Leave(bool refund);
  void Wake();

  env::Executor& executor_;
  Meter* const meter_;
  Turns* const turns_;
  std::string user_;
  size_t user_hash_ = 0;
  bool limited_ = false, behind_ = false;
  std::optional<Booking> booking_;
  env::Timer timer_{executor_};
  env::Task then_;
  env::Time waits_since_;
  env::Duration waited_{0};  // since the last request has ended
  // For Turns:
  Stage stage_ = Stage::kNoTurn;
  Work work_ = Work::kSlight;
  env::Time turn_ends_;
  std::list<Pass*>::iterator place_;
};

}  // namespace cairn::traffic
