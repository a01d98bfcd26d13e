// etcd's service, as the process sees it. The process itself reads these flags and opens the client port.
#pragma once

#include "src/services/etcd/config/etcd_flags.h"
#include "src/services/frontend/service.h"

namespace cairn::etcd {

frontend::Service AsService();
frontend::Setup SetupOf(const config::EtcdConfig& settings);

}  // namespace cairn::etcd
