// RootMachine: the state machine of a sharded store's root. commands.h lists what it applies.
//
// It is etcd's machine without keys, so its group's lessor, directory and alarms are the store's.
// Its mvcc::Store has the revision of the last stamped entry, and the store's compacted revision.
//
// A gateway needs no copy of the root. It passes calls about leases, users, alarms and compaction on
// to a member that has one, and asks it who calls (gateway/identities.h). The shards judge what that
// user may do.
#pragma once

#include <cstdint>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "src/cluster/member/store_kind.h"
#include "src/services/etcd/state/machine.h"
#include "src/services/sharding/state/commands.h"
#include "src/services/sharding/state/feed.h"
#include "src/services/sharding/state/shards.h"
#include "src/store/mvcc/observer_list.h"

namespace cairn::sharding {

class RootMachine : public etcd::Machine {
 public:
  // For member::StoreKind::make.
  static Result<std::unique_ptr<RootMachine>> Make(const member::MachineParts& parts);

  virtual const ShardList& list() const = 0;
  // The shards of the list have feeds, and so have those that will replace sealed ones. Give tickets
  // only to those of the list: their first item would end the import.
  virtual const Feeds& feeds() const = 0;
  virtual const std::vector<Replacement>& replacements() const = 0;
  // The highest group that a command has named. If a group up to this one is neither in the list nor
  // in a replacement, it never will be, and can be removed.
  virtual GroupId last_group() const = 0;
  // No revision above this has been handed out.
  virtual int64_t reserved() const = 0;
  virtual int64_t horizon() const = 0;
  // The revision of the last change of users or roles. 0: none since the store was made.
  virtual int64_t users_changed() const = 0;
  // They run after each entry that had a stamp or changed any of the above, before its reply.
  virtual mvcc::ObserverList<>& observers() = 0;

 protected:
  using Machine::Machine;
};

}  // namespace cairn::sharding
