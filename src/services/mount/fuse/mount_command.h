// `cairn mount` (docs/using/mount.md).
#pragma once

#include "src/services/common/command.h"

namespace cairn::mount {

frontend::Command MountCommand();

}  // namespace cairn::mount
