// Balancer: takes the steps of balance.h. All members see about the same report, so each works out
// the next step, and takes it only if it is the one that gives something away.
#pragma once

#include "src/cluster/background/runner.h"
#include "src/operations/status/status_service.h"
#include "src/operations/stores/balance.h"

namespace cairn::stores {

class Balancer {
 public:
  // Both outlive it.
  Balancer(member::Host& host, status::StatusService& status);

 private:
  env::Routine<Status> Poll(background::Job& job);
  env::Future<Status> Take(const BalanceStep& step, const placement::StoreRecord& store, NodeId to);

  member::Host& host_;
  status::StatusService& status_;
  const env::Duration election_timeout_;
  bool was_due_ = false;  // at the last poll
  background::Runner runner_;
  background::Job job_;
};

}  // namespace cairn::stores
