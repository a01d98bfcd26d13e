// `cairn hadoop`: stands in for Hadoop's commands, so that scripts and mrjob run as they are.
#pragma once

#include "src/services/frontend/command.h"

namespace cairn::jobs {

frontend::Command HadoopCommand();

}  // namespace cairn::jobs
