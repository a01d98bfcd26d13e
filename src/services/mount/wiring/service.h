// The service of file systems, as the process sees it.
#pragma once

#include "src/services/frontend/service.h"

namespace cairn::mount {

// It must come after the object store's.
frontend::Service AsService();

}  // namespace cairn::mount
