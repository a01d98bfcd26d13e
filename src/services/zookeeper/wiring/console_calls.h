// The console's call for ZooKeeper's nodes.
#pragma once

#include "src/services/console/calls.h"

namespace cairn::zookeeper {

void AddNodeCalls(bool skip_acl, console::ConsoleCalls& calls);

}  // namespace cairn::zookeeper
