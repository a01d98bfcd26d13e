// ShardMachine: the state machine of a shard. commands.h lists what it applies.
//
// Revisions rise along its log. So nothing can happen any more at or below the revision of its
// mvcc::Store. That revision may stay below the store's *now* for ever: to read a closed shard at a
// higher one, read it at its own.
//
// A stamped command of etcd is answered as by a plain store, with TakeLateTxn. If it changes
// nothing, its answer has the revision before the stamp's.
//
// The group's directory and alarms are copies of the root's. Its lessor has the leases that its
// commands have named, with this shard's keys. Their times mean nothing, and only items end them.
#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>

#include "src/cluster/member/store_kind.h"
#include "src/services/etcd/state/machine.h"
#include "src/services/sharding/state/commands.h"
#include "src/services/sharding/state/footprint.h"
#include "src/services/sharding/state/shards.h"
#include "src/store/mvcc/observer_list.h"

namespace cairn::sharding {

class ShardMachine : public etcd::Machine {
 public:
  enum class Phase : uint8_t {
    kImporting,  // until its first item; it serves nobody
    kOpen,
    // Its store stays at the seal's revision. It refuses all commands, and its leader must refuse
    // every close. It gets another item only if the replacement is abandoned, and is then open again.
    kSealed,
  };

  // For member::StoreKind::make.
  static Result<std::unique_ptr<ShardMachine>> Make(const member::MachineParts& parts);

  // While a long entry is applied, these show the state before it.
  virtual Phase phase() const = 0;
  // It is neither frozen nor open, and so applies etcd's commands as a plain store does. Each named
  // store has this machine, so that its log means the same before and after it becomes a shard.
  virtual bool plain() const = 0;
  virtual const Bounds& bounds() const = 0;  // unless it is importing
  virtual int64_t item() const = 0;          // the revision of the last one applied; at first 0
  virtual size_t parts() const = 0;
  virtual bool HasPart(const TryId& id) const = 0;
  // The lowest revision at which a stored part was prepared. 0: there is none.
  virtual int64_t oldest_part() const = 0;
  // Refusal::kBlocked or kYield if a stored part is in the way of this command, else kNone. So a
  // gate can save the entry. It should ask only if there are parts.
  virtual Refusal Obstacle(const Footprint& command) const = 0;
  // They run after each entry that was an item, an import, a freeze or a thaw, or ended a part, before its reply.
  virtual mvcc::ObserverList<>& observers() = 0;

 protected:
  using Machine::Machine;
};

}  // namespace cairn::sharding
