// `cairn fs` (docs/operating/file-systems.md).
#pragma once

#include "src/services/frontend/command.h"

namespace cairn::mount {

frontend::Command FsCommand();

}  // namespace cairn::mount
