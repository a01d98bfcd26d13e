// `cairn data-node` (docs/operating/disks.md).
#pragma once

#include "src/services/common/command.h"

namespace cairn::s3 {

frontend::Command DataNodeCommand();

}  // namespace cairn::s3
