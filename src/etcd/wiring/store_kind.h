// Puts etcd's state machine on a member. Every member needs it, because the first group is of this
// kind.
#pragma once

#include "src/member/member_options.h"

namespace cairn::etcd {

void AddStoreKind(member::HostOptions& options);

}  // namespace cairn::etcd
