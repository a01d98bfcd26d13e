// Order: all that gives the sharded stores one order of revisions, on one loop. It follows the map
// and that loop's groups, and lets the layers above build their own objects beside its own:
//
//     order.ExtendShards([&](ShardCopy& shard) {
//       auto reads = std::make_shared<Reads>(shard);
//       shard.calls().Handle(shard.group().id(), kRead, std::bind_front(&Reads::Take, reads.get()));
//       shard.Keep(std::move(reads));
//     });
//
// docs/internals/sharding.md#one-order-of-revisions explains it.
#pragma once

#include <absl/functional/any_invocable.h>

#include <cstdint>
#include <functional>
#include <memory>
#include <vector>

#include "src/base/status.h"
#include "src/base/types.h"
#include "src/env/executor.h"
#include "src/services/sharding/order/calls.h"
#include "src/services/sharding/order/read_tally.h"
#include "src/services/sharding/order/sequencer.h"
#include "src/services/sharding/order/shard_gate.h"
#include "src/services/sharding/order/sharded_store.h"

namespace cairn::member {
class HostView;
class KeyStoreCopy;
struct HostOptions;
}  // namespace cairn::member

namespace cairn::sharding {

class RootMachine;
class ShardMachine;

// This member's copy of a group, from its opening to its closing. Its state may be damaged: see
// StoreCopy::serves. Calls reach only a copy that serves or leads.
class Copy {
 public:
  virtual ~Copy() = default;
  virtual member::KeyStoreCopy& group() = 0;
  virtual Calls& calls() = 0;
  virtual ShardedStore& store() = 0;
  // Keeps an object until the group closes. Later ones are destroyed first.
  virtual void Keep(std::shared_ptr<void> object) = 0;
};

class RootCopy : public Copy {
 public:
  virtual RootMachine& machine() = 0;
  virtual Sequencer& sequencer() = 0;
};

class ShardCopy : public Copy {
 public:
  virtual ShardMachine& machine() = 0;
  virtual ShardGate& gate() = 0;
  virtual ReadTally& reads() = 0;
  // ShardedStore::Close, and then a wait until this copy has applied the index. `done` runs between
  // entries. It is dropped if the group closes.
  virtual void Close(int64_t item, env::Time deadline,
                     absl::AnyInvocable<void(const Status&)> done) = 0;
};

class Order {
 public:
  virtual ~Order() = default;

  virtual Calls& calls() = 0;
  // Null: there is no such store.
  virtual ShardedStore* FindStore(GroupId root) = 0;
  // Null: the group is not open on this loop.
  virtual RootCopy* FindRoot(GroupId root) = 0;
  virtual ShardCopy* FindShard(GroupId shard) = 0;

  // Each runs `extend` for those that exist, and for each later one. A store is made before its
  // copies, and goes after them. A copy is made after etcd's front end has seen its group open.
  virtual void ExtendStores(std::function<void(ShardedStore&)> extend) = 0;
  virtual void ExtendRoots(std::function<void(RootCopy&)> extend) = 0;
  virtual void ExtendShards(std::function<void(ShardCopy&)> extend) = 0;
};

using Orders = std::vector<std::unique_ptr<Order>>;  // by env::Lane

// Call it before the loops start. `host` must have the kinds of AddStoreKinds, and outlive the result.
// Destroy both in one turn.
Orders MakeOrders(member::HostView& host);

// Adds placement::kShardedKind and kShardKind. `options` must have etcd's kind already, whose named
// stores can then become shards.
void AddStoreKinds(member::HostOptions& options);

}  // namespace cairn::sharding
