// etcd's service, as the process sees it.
#pragma once

#include "src/services/common/service.h"

namespace cairn::etcd {

frontend::Service AsService();

}  // namespace cairn::etcd
