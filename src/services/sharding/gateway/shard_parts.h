// ShardParts: all that the services at one copy of a shard share.
#pragma once

#include <absl/functional/any_invocable.h>

#include <memory>
#include <string_view>

#include "src/services/etcd/api/budgets.h"
#include "src/services/etcd/api/limits.h"
#include "src/services/etcd/api/read_failures.h"
#include "src/services/frontend/catch_up.h"
#include "src/services/frontend/freshness.h"
#include "src/services/frontend/sliced_work.h"
#include "src/services/sharding/gateway/protocol.h"
#include "src/services/sharding/order/order.h"

namespace cairn::sharding {

class ShardParts {
 public:
  using Ready = absl::AnyInvocable<void(const Status&)>;

  // The references must outlive this object.
  ShardParts(ShardCopy& shard, const etcd::Limits& all_limits, etcd::Budgets& all_budgets);
  ShardParts(const ShardParts&) = delete;
  ShardParts& operator=(const ShardParts&) = delete;
  ~ShardParts() { slices->Close(); }

  // Runs `ready` when this copy is as recent as `head` demands, perhaps within this call.
  void Await(const ReadHead& head, env::Time deadline, Ready ready);
  // Whether the caller may read these keys now.
  Status MayRead(const ReadHead& head, mvcc::KeyRange keys) const;
  // The revision at which the store shows `revision`, after Await. 0: its newest.
  Result<int64_t> Resolve(const ReadHead& head, int64_t revision) const;

  ShardCopy& copy;
  member::KeyStoreCopy& group;
  env::Executor& executor;
  mvcc::Store& store;
  const auth::Directory& directory;
  const etcd::Limits& limits;
  etcd::Budgets& budgets;
  const etcd::ReadFailures failures;
  const std::shared_ptr<frontend::SliceQueue> slices;

 private:
  const frontend::Source source_;
  frontend::CatchUp catch_up_;
  frontend::Freshness freshness_;
};

}  // namespace cairn::sharding
