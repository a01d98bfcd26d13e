// One member's part in making a plain store a sharded one, once the map has given it a root.
// docs/internals/sharding.md#replacing-shards has the steps.
#pragma once

#include "src/services/router/etcd_front_end.h"
#include "src/services/sharding/order/order.h"

namespace cairn::sharding {

// Call these for each group that opens, once `front_end` has seen it. They leave other groups alone.
// `host` and `front_end` are those of the group's loop, and must be valid for as long as that runs.

// Bars the API of a plain store in the entry that freezes it. This does not wait for the map.
void BarWhenFrozen(member::StoreCopy& group, router::EtcdFrontEnd& front_end);
// Ends the work of the plain store, and gives the root what it must take over.
void YieldToRoot(ShardCopy& shard, member::HostView& host, router::EtcdFrontEnd& front_end);
// Takes that over while this member leads the root. Until then the root serves nobody.
void AdoptPlainStore(RootCopy& root, member::HostView& host, router::EtcdFrontEnd& front_end);

}  // namespace cairn::sharding
