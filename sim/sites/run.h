// A run with two sites: whole servers, their repository, clients, operators and faults.
#pragma once

#include "sim/run.h"
#include "sim/sites/settings.h"

namespace cairn::sim::sites {

RunResult RunSites(const RunOptions& options, const Settings& settings, bool log);

}  // namespace cairn::sim::sites
