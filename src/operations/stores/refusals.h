// Why a store cannot get a port, or a snapshot of etcd. Each error says what to do.
#pragma once

#include <cstdint>
#include <span>

#include "proto/cairn/stores.pb.h"
#include "src/base/status.h"
#include "src/cluster/membership/member.h"

namespace cairn::stores {

// A member would take such a port while its owner is down, and so keep that from starting.
Status CheckNotOwnPort(uint32_t port, std::span<const membership::Member> members);

enum class ClusterUsers : uint8_t { kOff, kHalfOpen, kClosed };
// Whether Stores/Fill would lose no write of the store, leave it as guarded as it is, and fit.
Status CheckFillable(const cairnpb::Store& store, const cairnpb::StoreRequest& request,
                     ClusterUsers users);

}  // namespace cairn::stores
