// `cairn job`: runs MapReduce jobs, here or on a cluster, and manages those of a cluster.
#pragma once

#include "src/services/frontend/command.h"
#include "src/services/jobs/spec/options.h"

namespace cairn::jobs {

frontend::Command JobCommand();
// `cairn job run` with these options. Returns the exit status.
int RunJobWith(const frontend::Invocation& invocation, std::span<const std::string> arguments,
               Dialect dialect);

}  // namespace cairn::jobs
