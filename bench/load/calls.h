// Calls: a load of calls of the same kind (put, range, mixed, txn, transfer, lease grant, lease keep-alive,
// login, or any method with a fixed body).
//
// Closed loop: each answer triggers the slot's next call. Open loop (`rate`): calls are due at
// fixed times, whether or not the server keeps up. A latency starts when the call was due, so a
// server stall shows in all calls that it delayed (coordinated omission).
//
// The login, the connections and the setup (preload, leases) come first. Only then do the warm-up
// and the measurement start.
#pragma once

#include <deque>
#include <memory>
#include <vector>

#include "bench/load/keys.h"
#include "bench/load/link.h"
#include "bench/load/load.h"
#include "bench/load/login.h"
#include "bench/load/requests.h"
#include "src/base/lifetime.h"

namespace cairn::load {

class Calls final : public Load, private LinkOwner {
 public:
  Calls(const env::Env& env, const Options& options);
  ~Calls() override;

  void Start(env::Task done) override;
  const Outcome& outcome() const override { return meter_.outcome(); }

 private:
  enum class Phase { kConnect, kPreload, kGrant, kLoad, kDrain, kDone };

  void OnLogin(const Status& status);
  void OnAnswer(Link& link, uint32_t slot, const Status& status, std::string_view message) override;
  void OnSetUpAnswer(Link& link, uint32_t slot, const Status& status, std::string_view message);
  // Enters `phase`, or the next setup phase in which there is something to do.
  void Enter(Phase phase);
  uint64_t StepsOf(Phase phase) const;
  void BeginLoad();
  void EndLoad();
  void FinishWhenDrained();
  void GiveUp();
  void Finish();
  void Fail(const Status& why);
  void Tick();
  void ShowProgress(env::Time now);

  // Starts the next call of a free slot, if there is one.
  void Next(Link& link, uint32_t slot);
  void SetUp(Link& link, uint32_t slot);
  void Issue(Link& link, uint32_t slot, env::Time since);
  // Checks the contents of a successful answer: whether a range found something that it had to
  // find, and whether a transaction succeeded.
  Status CheckAnswer(const Link::Slot& slot, std::string_view message) const;
  void IssueDue();
  void ArmDueTimer();
  bool open_loop() const { return options_.rate > 0; }
  bool more_to_issue() const { return options_.total == 0 || issued_ < options_.total; }
  // Whether an open loop has calls that are due before the end but were not made yet.
  bool backlog() const { return more_to_issue() && schedule_.Next() < meter_.end(); }

  env::Env env_;
  env::Executor& executor_;
  const Options& options_;
  RequestMaker requests_;
  KeyChooser keys_;
  Random random_;
  Meter meter_;
  Login login_;
  std::vector<std::unique_ptr<Link>> links_;
  env::Task done_;

  Phase phase_ = Phase::kConnect;
  uint64_t steps_left_ = 0;  // of the current setup phase
  uint64_t batch_keys_ = 0;  // keys in one transaction of the preload
  uint64_t next_batch_ = 0;
  env::Time last_step_;  // when the setup last made progress
  uint64_t issued_ = 0;
  uint64_t in_flight_ = 0;

  struct Idle {
    Link* link;
    uint32_t slot;
    env::Time since;
  };
  std::deque<Idle> idle_;  // of an open loop; the longest idle slot is first
  Schedule schedule_;
  bool due_timer_armed_ = false;

  uint64_t shown_ = 0;
  env::Time next_progress_;
  Lifetime lifetime_;
};

}  // namespace cairn::load
