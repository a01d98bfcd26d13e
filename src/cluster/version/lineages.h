#pragma once

#include "src/cluster/version/version.h"

namespace cairn::version {

// Programs that speak this version record and tell their lineage: docs/internals/identity.md.
inline constexpr Version kLineages = kSixth;

}  // namespace cairn::version
