// The service of jobs, as the process sees it.
#pragma once

#include "src/services/frontend/service.h"

namespace cairn::jobs {

frontend::Service AsService();

}  // namespace cairn::jobs
