// `cairn data-node` (docs/operating/disks.md).
#pragma once

#include <vector>

#include "src/services/common/command.h"
#include "src/services/s3/gateway/gateway.h"

namespace cairn::s3 {

frontend::Command DataNodeCommand(std::vector<OwnPath> own_paths);

}  // namespace cairn::s3
