// Puts etcd's state machine on a member. Every member needs it, because the first group is of this
// kind.
#pragma once

#include "src/cluster/member/member_options.h"
#include "src/cluster/member/store_copy.h"
#include "src/services/etcd/state/machine.h"

namespace cairn::etcd {

void AddStoreKind(member::HostOptions& options);
// `group` must be of etcd's kind, or of one that builds on it.
Machine& MachineOf(member::StoreCopy& group);

}  // namespace cairn::etcd
