// Runs a job on the files and cores of this machine, as the whole work of a command.
#pragma once

#include <span>
#include <string>

#include "src/services/jobs/local/display.h"
#include "src/services/jobs/spec/options.h"
#include "src/services/jobs/spec/spec.h"

namespace cairn::jobs {

// Writes progress, counters and errors to stderr. `environment` is the caller's, and programs get it.
// After SIGINT, SIGTERM or SIGHUP it clears up, and then lets the process die of that signal.
int RunLocalJob(const Spec& spec, std::span<const std::string> environment, bool verbose,
                Display& display);

}  // namespace cairn::jobs
