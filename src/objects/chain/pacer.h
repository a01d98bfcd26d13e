// Pacer: keeps all background work on a disk within one share of its time, while clients use it too.
#pragma once

#include <algorithm>
#include <chrono>

#include "src/objects/chain/port.h"

namespace cairn::objects {

class Pacer {
 public:
  explicit Pacer(const Port& port) : port_(port) {}

  void NoteClient() { in_demand_until_ = now() + kDemandLasts; }
  bool in_demand() const { return now() < in_demand_until_; }

  // How long a step should wait before it begins. It waits only once, so none starves.
  env::Duration Pause() const {
    return in_demand() && rested_ > now() ? rested_ - now() : env::Duration(0);
  }
  // A step that began then has ended. Steps that overlap each count in full.
  void Charge(env::Time began) {
    if (!in_demand()) return;
    const auto cost =
        std::chrono::duration_cast<env::Duration>((now() - began) / port_.options.background_share);
    rested_ = std::min(std::max(rested_, began) + cost, now() + kLongestPause);
  }

 private:
  static constexpr env::Duration kDemandLasts = env::seconds(1);
  // Well below the time after which a reader gives up.
  static constexpr env::Duration kLongestPause = env::seconds(3);

  env::Time now() const { return port_.executor.Now(); }

  const Port& port_;
  env::Time in_demand_until_;
  env::Time rested_;  // all steps so far are paid for then
};

}  // namespace cairn::objects
