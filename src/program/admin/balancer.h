// Balancer: takes the steps of balance.h. All members see about the same report, so each works out
// the next step, and takes it only if it is the one that gives something away.
#pragma once

#include "src/base/lifetime.h"
#include "src/program/admin/balance.h"
#include "src/program/admin/status_service.h"

namespace cairn::admin {

class Balancer {
 public:
  // All outlive it.
  Balancer(env::Executor& executor, member::Host& host, StatusService& status);

 private:
  void LookLater();
  void Look();
  void Take(const BalanceStep& step, NodeId to);

  env::Executor& executor_;
  member::Host& host_;
  StatusService& status_;
  const env::Duration election_timeout_;
  bool was_due_ = false;  // at the last look
  Lifetime lifetime_;
};

}  // namespace cairn::admin
