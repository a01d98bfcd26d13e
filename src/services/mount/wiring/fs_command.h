// `cairn fs` (docs/operating/file-systems.md).
#pragma once

#include "src/services/common/command.h"

namespace cairn::mount {

frontend::Command FsCommand();

}  // namespace cairn::mount
