// `cairn job`: runs MapReduce jobs, here or on a cluster, and manages those of a cluster.
#pragma once

#include "src/services/common/command.h"

namespace cairn::jobs {

frontend::Command JobCommand();

}  // namespace cairn::jobs
