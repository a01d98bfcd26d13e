// Reconfig: ZooKeeper's request to change the servers, done as changes of the cluster's members. An
// observer is a learner. The members change one at a time, those that join first. If a step fails,
// the earlier ones stay, and the same request can be sent again.
#pragma once

#include <absl/functional/any_invocable.h>

#include <cstdint>
#include <deque>
#include <memory>
#include <optional>
#include <string>
#include <string_view>

#include "src/env/routine.h"
#include "src/services/zookeeper/api/front_end.h"
#include "src/services/zookeeper/machine/ensemble.h"

namespace cairn::zookeeper {

struct ReconfigStep {
  int64_t number = 0;
  NodeId leaving{};  // if it is set, the rest is empty
  std::string peer_address{};
  bool learner = false;
  std::string line{};  // what follows "server.N="
};
using ReconfigPlan = std::deque<ReconfigStep>;

// `body` is that of the request.
Error PlanReconfig(std::string_view body, const Ensemble& ensemble, ReconfigPlan* plan);

class Reconfig {
 public:
  // kConnectionLoss: the outcome is unknown.
  using Done = absl::AnyInvocable<void(Error)>;

  // `copy` must outlive this object.
  Reconfig(env::Executor& executor, const Copy& copy) : executor_(executor), copy_(copy) {}

  bool running() const { return run_ && !run_->done(); }
  // The plan is not empty, and no other one is running. `done` never runs inside this call.
  void Run(ReconfigPlan plan, Done done);

 private:
  env::Routine<Error> TakeSteps(ReconfigPlan plan);
  env::Routine<Status> TryStep(const ReconfigStep& step);

  env::Executor& executor_;
  const Copy& copy_;
  std::optional<env::Routine<Error>> run_;
};

}  // namespace cairn::zookeeper
