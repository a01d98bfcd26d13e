// `cairn data-node` (docs/operating/disks.md).
#pragma once

#include <vector>

#include "src/services/frontend/command.h"
#include "src/services/s3/gateway/gateway.h"

namespace cairn::data_node {

frontend::Command DataNodeCommand(std::vector<s3::OwnPath> own_paths);

}  // namespace cairn::data_node
