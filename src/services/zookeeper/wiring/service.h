// ZooKeeper's service, as the process sees it.
#pragma once

#include "src/services/frontend/service.h"

namespace cairn::zookeeper {

frontend::Service AsService();

}  // namespace cairn::zookeeper
