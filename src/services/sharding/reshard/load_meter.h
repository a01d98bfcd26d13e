// LoadMeter: the share of one loop that each group of this loop takes.
//
// Timing each group would slow every request down. So the loops' busy time is divided by the groups'
// commands, of which a leader's count twice, and by the reads of shards. It is one sum, because the
// transport and the gateways work for a group on other loops than its own.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <memory>

#include "src/base/types.h"
#include "src/env/guarded.h"
#include "src/env/timer.h"
#include "src/services/sharding/order/order.h"

namespace cairn::sharding::reshard {

class LoadMeter {
 public:
  // In a second, as each loop has last measured it. A thread reads only its own time.
  struct Rates {
    double busy_seconds = 0, commands = 0;
  };
  using AllRates = env::Guarded<std::map<env::Lane, Rates>>;

  // The references outlive it. `busy_seconds` is as in ReshardOptions. All loops share `rates`.
  LoadMeter(member::HostView& host, Order& order, std::function<double()> busy_seconds,
            std::shared_ptr<AllRates> rates);

  struct Use {
    uint64_t applied = 0, reads = 0;
    double load = 0;  // from 0 to 1, over the last few seconds
  };
  // Empty while the cluster has neither a sharded store nor a balanced one.
  const std::map<GroupId, Use>& groups() const { return groups_; }
  double LoadOf(GroupId group) const;

 private:
  void Measure();
  double SecondsForACommand(const Rates& own);

  member::HostView& host_;
  Order& order_;
  const std::function<double()> busy_seconds_;
  const std::shared_ptr<AllRates> rates_;
  std::map<GroupId, Use> groups_;
  env::Time measured_;
  double busy_ = 0;
  env::Timer timer_;
};

}  // namespace cairn::sharding::reshard
