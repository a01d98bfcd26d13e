// A closed cluster with all services, whose operator revokes a user's rights again and again.
#pragma once

#include "sim/run.h"

namespace cairn::sim::rights {

RunResult RunRights(const RunOptions& options, bool log);

}  // namespace cairn::sim::rights
