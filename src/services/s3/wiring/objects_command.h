// `cairn key`, `bucket`, `disk` and `objects` (docs/operating/objects.md).
#pragma once

#include <vector>

#include "src/services/common/command.h"
#include "src/services/s3/gateway/gateway.h"

namespace cairn::s3 {

std::vector<frontend::Command> ObjectsCommands(std::vector<OwnPath> own_paths);

}  // namespace cairn::s3
