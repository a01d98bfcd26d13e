// Resharder: one loop's part in splitting and merging shards, and in the backups of sharded stores.
// docs/internals/sharding.md#replacing-shards explains both. A backup begins with
// KeyStoreCopy::gather of a root.
#pragma once

#include <absl/functional/any_invocable.h>

#include <memory>
#include <vector>

#include "src/services/frontend/service.h"
#include "src/services/sharding/order/order.h"
#include "src/services/sharding/reshard/messages.h"
#include "src/services/sharding/reshard/options.h"

namespace cairn::sharding {

class Resharder : public frontend::Running {
 public:
  using ReshardRequest = reshard::ReshardRequest;

  // Answers at once. Repeat it until it is done: that also tries again what was given up.
  virtual void Ask(GroupId root, ReshardRequest ask, env::Time deadline,
                   absl::AnyInvocable<void(const Result<ReshardRequest::Answer>&)> done) = 0;

  // Those for operators. `table` belongs to this loop.
  virtual void AddCalls(frontend::CallTable& table) = 0;
};

using Resharders = std::vector<std::unique_ptr<Resharder>>;  // by env::Lane

// Call it before the loops start. `host` and `orders` outlive the result. Destroy all three in one turn.
Resharders MakeResharders(member::HostView& host, const Orders& orders,
                          const ReshardOptions& options = {});

}  // namespace cairn::sharding
