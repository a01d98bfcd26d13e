// `cairn run` and `cairn pair`. Both are clients of a cluster, so a member has nothing of them.
#pragma once

#include "src/services/frontend/service.h"

namespace cairn::primary {

frontend::Service AsService();

frontend::Command RunCommand();
frontend::Command PairCommand();

}  // namespace cairn::primary
