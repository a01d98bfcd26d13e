// Exchange: connects a member's traffic::Meter with the cluster. It gives the meter the users' limits,
// tells the other members what limited users have spent here, and passes readers' polls on to them.
//
// Use it on the default store's loop.
#pragma once

#include <optional>
#include <string>

#include "src/cluster/member/host_view.h"
#include "src/env/routine.h"
#include "src/net/transport/endpoint.h"
#include "src/services/frontend/traffic/meter.h"

namespace cairn::activity {

class Exchange {
 public:
  // Both outlive it.
  Exchange(member::HostView& host, traffic::Meter& meter);
  Exchange(const Exchange&) = delete;
  Exchange& operator=(const Exchange&) = delete;
  ~Exchange();

  // Of all members. It names those that do not answer within a second.
  env::Routine<traffic::Findings> Gather(traffic::Poll poll);
  // Without this call, it follows a change of the limits within a second.
  void ReadLimits();

 private:
  using Polls = transport::Endpoint<traffic::Poll, traffic::Findings>;

  void Answer(const traffic::Poll& poll, const Polls::Reply& reply);
  void Tick();

  member::HostView& host_;
  traffic::Meter& meter_;
  Polls polls_;
  transport::Endpoint<traffic::Spending, bool> spending_;
  std::optional<std::string> limit_changes_;
  env::Timer tick_;
};

}  // namespace cairn::activity
