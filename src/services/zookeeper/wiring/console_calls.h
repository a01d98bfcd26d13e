// The console's call for ZooKeeper's nodes.
#pragma once

#include "src/services/common/console.h"

namespace cairn::zookeeper {

void AddNodeCalls(bool skip_acl, frontend::ConsoleCalls& calls);

}  // namespace cairn::zookeeper
