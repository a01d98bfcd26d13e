// `cairn key`, `bucket`, `disk` and `objects` (docs/operating/objects.md).
#pragma once

#include <vector>

#include "src/services/common/command.h"

namespace cairn::s3 {

std::vector<frontend::Command> ObjectsCommands();

}  // namespace cairn::s3
