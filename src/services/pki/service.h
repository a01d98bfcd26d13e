// The cluster's own certificates: `cairn init`, `invite` and `join` (docs/operating/setup.md).
#pragma once

#include "src/services/common/service.h"

namespace cairn::pki {

frontend::Service AsService();

}  // namespace cairn::pki
