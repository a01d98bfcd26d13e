// `cairn worker`: the process that runs the tasks of jobs.
#pragma once

#include "src/services/frontend/command.h"

namespace cairn::jobs {

frontend::Command WorkerCommand();

}  // namespace cairn::jobs
