// The log of simulated processes.
#pragma once

#include "src/env/sim/world.h"

namespace cairn::sim {

// With `print`, lines go to stderr with the virtual time and the host. Otherwise they are dropped.
void SetLog(const env::sim::World& world, bool print);

}  // namespace cairn::sim
