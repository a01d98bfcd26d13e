// Allowances: when each limited user may go on. docs/internals/traffic.md explains the scheme.
//
// A limit turns work into time: at 200 requests a second, each takes 5 ms. A user has one clock for
// requests and one for bytes. Work moves them ahead, and may begin when the real time has caught up.
// Each member also adds the time that the others have spent, so the limit holds in the whole cluster.
//
// It has no thread, clock or network of its own.
#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <string>
#include <string_view>
#include <vector>

#include "src/base/fields.h"
#include "src/env/time.h"
#include "src/store/auth/limit.h"

namespace cairn::traffic {

using auth::Limit;
using auth::Limits;

struct Cost {
  uint64_t requests = 0, bytes = 0;
};

// How far a user's clocks have moved, in nanoseconds. Work that never began moves them back.
struct Spent {
  Limit limit = {};  // that has set the price
  int64_t requests = 0, bytes = 0;
};
void Fields(auto& io, Is<Spent> auto& v) { io(v.limit, v.requests, v.bytes); }
using Spending = std::map<std::string, Spent>;

// A place in a user's queue.
struct Booking {
  env::Time at = {};     // when the work may begin
  uint64_t edition = 0;  // of the limit; 0: the user has no limit
  Spent spent = {};
  uint64_t held_bytes = 0;
};

class Allowances {
 public:
  // A user who was idle may do this much at once.
  static constexpr env::Duration kBurst = env::seconds(1);
  // Work that could not wait holds later work up for no longer than this.
  static constexpr env::Duration kMostDebt = env::seconds(20);
  // A user's queue on one member. A relayed request keeps its room in http::Admission meanwhile, so
  // the bytes are a small part of that.
  static constexpr size_t kMostWaiting = 256, kMostHeldBytes = 4 << 20;

  void SetLimits(const Limits& limits);
  Limits limits() const;
  bool empty() const { return accounts_.empty(); }

  // If the result is later than `now`, it has a place in the queue until Leave.
  Booking Book(std::string_view user, Cost cost, env::Time now);
  // `refund`: the work will not be done.
  void Leave(std::string_view user, const Booking& booking, bool refund);
  // False once the user's limit has changed.
  bool Stands(std::string_view user, const Booking& booking) const;
  bool IsFull(std::string_view user) const;
  // For work that is done already, or that must not wait. False: the user has no limit.
  bool Charge(std::string_view user, Cost cost, env::Time now);

  // Returns the spending since the last call. The caller sends it to the other members.
  Spending TakeSpending();
  // `own`: it comes from a gateway that only this member hears, so TakeSpending passes it on.
  void AddSpending(const Spending& spending, bool own, env::Time now);
  // For such a gateway: how far the clocks of the busy users are ahead of an idle one's.
  Spending Positions(env::Time now) const;
  // At the gateway. Its own spending since the last TakeSpending stays.
  void SetPositions(const Spending& positions, env::Time now);

 private:
  struct Account {
    Limit limit;
    uint64_t edition = 0;
    env::Time requests = kLongAgo, bytes = kLongAgo;
    size_t waiting = 0, held_bytes = 0;
  };
  static constexpr env::Time kLongAgo = env::Time() - kBurst;

  Account* Find(std::string_view user);
  // Also notes it for TakeSpending.
  void Spend(std::string_view user, Account& account, const Spent& spent, env::Time now);

  std::map<std::string, Account, std::less<>> accounts_;
  std::map<std::string, Spent, std::less<>> untold_;
  uint64_t last_edition_ = 0;
};

}  // namespace cairn::traffic
