// Puts etcd's state machine on a member. Every member needs it, because the first group is of this
// kind. A kind that copies this one also runs on lanes.
#pragma once

#include "src/cluster/member/group_member.h"
#include "src/services/etcd/state/machine.h"

namespace cairn::etcd {

void AddStoreKind(member::HostOptions& options);
// `group` must be of etcd's kind, or of one that builds on it.
Machine& MachineOf(member::GroupMember& group);

}  // namespace cairn::etcd
