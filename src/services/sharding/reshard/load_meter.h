// LoadMeter: the share of one loop that each of this member's groups takes.
//
// Timing each group would slow every request down. So the loops' busy time is divided by the groups'
// commands, of which a leader's count twice, and by the reads of shards. It is one sum, because the
// transport and the gateways work for a group on other loops than its own.
#pragma once

#include <cstdint>
#include <functional>
#include <map>

#include "src/base/lifetime.h"
#include "src/base/types.h"
#include "src/env/executor.h"
#include "src/services/sharding/order/order.h"

namespace cairn::sharding::reshard {

class LoadMeter {
 public:
  // The references outlive it. `busy_seconds` is as in ReshardOptions.
  LoadMeter(env::Executor& executor, member::HostView& host, Order& order,
            std::function<double()> busy_seconds);

  struct Use {
    uint64_t applied = 0, reads = 0;
    double load = 0;  // from 0 to 1, over the last few seconds
  };
  // Empty while the cluster has neither a sharded store nor a balanced one.
  const std::map<GroupId, Use>& groups() const { return groups_; }
  // On any lane.
  double LoadOf(GroupId group) const;

 private:
  void Tick();
  // A thread reads only its own time. So the sum goes from lane to lane, and back to the main loop.
  void AddBusy(size_t lane, double sum);
  void Measure(double busy);

  env::Executor& executor_;
  member::HostView& host_;
  Order& order_;
  const std::function<double()> busy_seconds_;
  std::map<GroupId, Use> groups_;
  env::Time measured_;
  double busy_ = 0;
  Lifetime lifetime_;
};

}  // namespace cairn::sharding::reshard
