// The console's calls for jobs. The planner judges them as those of `cairn job`.
#pragma once

#include "src/services/console/calls.h"

namespace cairn::jobs {

void AddJobCalls(console::ConsoleCalls& calls);

}  // namespace cairn::jobs
