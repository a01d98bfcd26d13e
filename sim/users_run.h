// One simulated run of whole servers with users, changing permissions and tokens that expire.
#pragma once

#include "sim/run.h"

namespace cairn::sim {

// Like Run.
RunResult RunUsers(const RunOptions& options, bool log);

}  // namespace cairn::sim
