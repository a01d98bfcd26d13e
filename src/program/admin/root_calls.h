// Serves the calls behind the commands of a service.
#pragma once

#include <vector>

#include "src/services/common/service.h"
#include "src/services/etcd/wiring/etcd_front_end.h"

namespace cairn::admin {

// Registers them with the default store, which judges each caller by its newest users.
void ServeRootCalls(etcd::EtcdFrontEnd& etcd, std::vector<frontend::RootCall> calls);

}  // namespace cairn::admin
