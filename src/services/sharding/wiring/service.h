// The service of sharded stores, as the process sees it.
#pragma once

#include "src/services/frontend/service.h"

namespace cairn::sharding {

frontend::Service AsService();

}  // namespace cairn::sharding
