#pragma once

#include "src/cluster/version/version.h"

namespace cairn::version {

// Programs that speak this version record and tell their lineage:
// docs/internals/leadership.md#a-clusters-identity.
inline constexpr Version kLineages = kSixth;

}  // namespace cairn::version
