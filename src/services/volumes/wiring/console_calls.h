// The console's call for a volume.
#pragma once

#include "src/services/console/calls.h"

namespace cairn::volumes {

void AddVolumeCalls(console::ConsoleCalls& calls);

}  // namespace cairn::volumes
