// Resharder: one member's part in splitting and merging shards, and in the backups of sharded stores.
// docs/internals/sharding.md#replacing-shards explains both. A backup begins with
// GroupMember::gather of a root.
//
// Use it on the main loop. Its parts at each copy run on that copy's lane.
#pragma once

#include <absl/functional/any_invocable.h>

#include <memory>
#include <vector>

#include "src/services/common/service.h"
#include "src/services/sharding/order/order.h"
#include "src/services/sharding/reshard/messages.h"
#include "src/services/sharding/reshard/options.h"

namespace cairn::sharding {

class Resharder {
 public:
  using ReshardRequest = reshard::ReshardRequest;

  // `host` and `order` outlive the result. Destroy all three in one turn.
  static std::unique_ptr<Resharder> Make(env::Executor& executor, member::HostView& host,
                                         Order& order, ReshardOptions options = {});
  virtual ~Resharder() = default;

  // Answers at once. Repeat it until it is done: that also tries again what was given up.
  virtual void Ask(GroupId root, ReshardRequest ask, env::Time deadline,
                   absl::AnyInvocable<void(const Result<ReshardRequest::Answer>&)> done) = 0;

  // As ReshardOptions::FitInto, on the options that it was made with.
  virtual void FitInto(int64_t quota) = 0;

  // As in frontend::Running.
  virtual void Describe(cairnpb::Vitals* vitals) const = 0;
  virtual void AddMetrics(frontend::MetricsText* page) const = 0;
  virtual std::vector<frontend::RootCall> RootCalls() = 0;
};

}  // namespace cairn::sharding
