// The commands that a gateway gives to a ShardGate (docs/reference/formats/wire.md#gateways).
#pragma once

#include <optional>
#include <string_view>

#include "src/cluster/version/version.h"
#include "src/services/etcd/state/guard.h"

namespace cairn::sharding {

// A gateway puts this byte in front of a command if it believes that the user may do anything, and so
// has not asked the other shards about the keys of the command's leases. That belief may be old. If
// the command names a lease and the gate cannot confirm the belief, it answers kPermissionDenied.
// The byte is no command::Kind, and never gets into the log.
inline constexpr char kLeasesUnchecked = 0;
inline constexpr version::Version kLeasesUncheckedVersion = version::kSeventh;

// The client's command within a command for the gate.
std::optional<etcd::GuardedCommand> InnerCommand(std::string_view command);

}  // namespace cairn::sharding
