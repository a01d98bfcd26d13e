// Puts volumes on a member: their kind of store, and their calls on etcd's port.
#pragma once

#include <cstddef>
#include <memory>

#include "src/cluster/member/member_options.h"
#include "src/cluster/member/store_copy.h"
#include "src/services/volumes/api/parts.h"

namespace cairn::router {
class EtcdFrontEnd;
}

namespace cairn::volumes {

// etcd's kind must be there already.
void AddStoreKind(member::HostOptions& options, size_t most_patch_bytes = kMostPatchBytes);
// `group` must be a volume.
Machine& MachineOf(member::StoreCopy& group);

// Serves each volume that is open here, now or later.
void ServeVolumes(router::EtcdFrontEnd& front_end, NodeId self, const VolumeTimes& times,
                  const std::shared_ptr<VolumeStats>& stats);

}  // namespace cairn::volumes
