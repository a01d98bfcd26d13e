// Meter: the one place where a process's services tell of their clients' requests, and learn when a
// user may go on. Services use it through a Pass; src/operations/activity connects it to the cluster.
//
// Any thread may use it. While nobody watches and no user has a limit, a request takes no lock.
#pragma once

#include <atomic>
#include <cstddef>
#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <string_view>

#include "src/env/guarded.h"
#include "src/services/frontend/traffic/allowances.h"
#include "src/services/frontend/traffic/watches.h"

namespace cairn::traffic {

// A gateway outside the members has no readers and no peers. It exchanges these with one member.
struct GatewayReport {
  Spending spending = {};
  std::string events = {};  // one after another
  uint64_t lost_events = 0;
  uint64_t limits_hash = 0;
};
void Fields(auto& io, Is<GatewayReport> auto& v) {
  io(v.spending, v.events, v.lost_events, v.limits_hash);
  io.SkipRest();
}
struct GatewayOrders {
  bool watched = false;
  Spending positions = {};
  std::optional<Limits> limits = {};  // unless the gateway has them
};
void Fields(auto& io, Is<GatewayOrders> auto& v) {
  io(v.watched, v.positions, v.limits);
  io.SkipRest();
}

class Meter {
  using Owners = std::multimap<std::pair<std::string, int64_t>, std::string>;

 public:
  // While it lives, the meter knows which client keeps this lease or session alive. `target` is as
  // from Spelled.
  class Ownership {
   public:
    Ownership(Meter& meter, std::string target, int64_t lease, std::string client);
    Ownership(const Ownership&) = delete;
    Ownership& operator=(const Ownership&) = delete;
    ~Ownership();

   private:
    Meter& meter_;
    std::optional<Owners::iterator> place_;  // nothing: there were too many
  };
  // Empty if it is not known here.
  std::string OwnerOf(const std::string& target, int64_t lease);

  bool watched() const { return watched_.load(std::memory_order_relaxed); }
  bool has_limits() const { return has_limits_.load(std::memory_order_relaxed); }

  void Record(const Event& event, int64_t unix_nanos);
  // Hold it briefly.
  auto allowances() { return allowances_.Lock(); }
  void NoteClaim(const std::string& lock, const std::string& claimant, bool holds) {
    watches_.Lock()->NoteClaim(lock, claimant, holds);
  }
  // Notes that this user is at work. True if two users were in the last seconds, and take turns.
  bool IsShared(size_t user_hash, env::Time now);

  // ---- At a member

  Findings Take(const Poll& poll, env::Time now);
  void DropExpired(env::Time now);
  void SetLimits(const Limits& limits);
  // Both are encoded.
  Result<std::string> AnswerGateway(std::string_view report, env::Time now, int64_t unix_nanos);

  // ---- At such a gateway

  GatewayReport TakeReport();
  void Obey(const GatewayOrders& orders, env::Time now);

 private:
  std::atomic<bool> watched_ = false, has_limits_ = false;
  std::atomic<bool> forwards_ = false;  // its events go into `report_`
  std::atomic<uint64_t> limits_hash_ = 0;
  env::Guarded<Allowances> allowances_;
  env::Guarded<Watches> watches_;
  env::Guarded<GatewayReport> report_;
  env::Guarded<Owners> owners_;
  std::atomic<size_t> last_user_ = 0;
  std::atomic<env::Time> last_until_, shared_until_;
};

}  // namespace cairn::traffic
