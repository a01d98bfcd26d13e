// Pacer: background work on a disk leaves its clients twice the time that they have lately used. It
// always keeps PortOptions::background_share.
#pragma once

#include <algorithm>
#include <chrono>
#include <cmath>
#include <cstdint>

#include "src/objects/chain/port.h"

namespace cairn::objects {

class Pacer {
 public:
  explicit Pacer(const Port& port) : port_(port) {}

  // Clients use the disk while it has any of their blocks to read or to write.
  void BeginClient(uint32_t blocks) { SetClientBlocks(client_blocks_ + blocks); }
  void EndClient(uint32_t blocks) { SetClientBlocks(client_blocks_ - blocks); }
  bool in_demand() const { return ClientShare() > kNegligibleShare; }

  // How long a step should wait before it begins. It waits only once, so none starves.
  env::Duration Pause() const {
    return in_demand() && rested_ > now() ? rested_ - now() : env::Duration(0);
  }
  // A step that began then has ended. Steps that overlap each count in full.
  void Charge(env::Time began) {
    if (!in_demand()) return;
    const double share = std::max(1 - 2 * ClientShare(), port_.options.background_share);
    const auto cost = std::chrono::duration_cast<env::Duration>((now() - began) / share);
    rested_ = std::min(std::max(rested_, began) + cost, now() + kLongestPause);
  }

 private:
  static constexpr double kNegligibleShare = 0.1;
  // Well below the time after which a reader gives up.
  static constexpr env::Duration kLongestPause = env::seconds(3);

  env::Time now() const { return port_.executor.Now(); }
  // A moving average over about a second.
  double ClientShare() const {
    const double kept = std::exp(-std::chrono::duration<double>(now() - changed_).count());
    return client_share_ * kept + (client_blocks_ > 0 ? 1 - kept : 0);
  }
  void SetClientBlocks(uint32_t blocks) {
    if ((blocks > 0) != (client_blocks_ > 0)) {
      client_share_ = ClientShare();
      changed_ = now();
    }
    client_blocks_ = blocks;
  }

  const Port& port_;
  uint32_t client_blocks_ = 0;
  double client_share_ = 0;  // as of `changed_`
  env::Time changed_;
  env::Time rested_;  // all steps so far are paid for then
};

}  // namespace cairn::objects
