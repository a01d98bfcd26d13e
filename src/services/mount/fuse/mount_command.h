// `cairn mount` (docs/using/mount.md).
#pragma once

#include "src/services/frontend/command.h"

namespace cairn::mount {

frontend::Command MountCommand();

}  // namespace cairn::mount
