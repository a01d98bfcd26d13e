// The console's call for a volume.
#pragma once

#include "src/services/common/console.h"

namespace cairn::volumes {

void AddVolumeCalls(frontend::ConsoleCalls& calls);

}  // namespace cairn::volumes
