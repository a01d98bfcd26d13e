// The evidence that file systems and their subtrees have room under their quotas.
#pragma once

#include "proto/cairn/monitor.pb.h"
#include "src/cluster/member/host_view.h"

namespace cairn::mount {

// For the replicas on the loop of `host`. It reads only counters in memory.
void AddRoomOfFileSystems(member::HostView& host, cairnpb::Vitals* vitals);

}  // namespace cairn::mount
