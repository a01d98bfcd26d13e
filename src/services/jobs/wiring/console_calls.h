// The console's calls for jobs. The planner judges them as those of `cairn job`.
#pragma once

#include "src/services/common/console.h"

namespace cairn::jobs {

void AddJobCalls(frontend::ConsoleCalls& calls);

}  // namespace cairn::jobs
