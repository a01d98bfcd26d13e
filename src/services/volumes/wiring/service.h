// Volumes, as the process sees them. They have no flags and no port of their own.
#pragma once

#include "src/services/frontend/service.h"

namespace cairn::volumes {

frontend::Service AsService();

}  // namespace cairn::volumes
