// `cairn disk`, `node` and `objects` (docs/operating/disks.md).
#pragma once

#include "src/services/frontend/command.h"

namespace cairn::objects {

frontend::Command DiskCommand();
frontend::Command NodeCommand();
// `append` runs the verb of that name, which is a client of S3.
frontend::Command ObjectsCommand(Result<int> (*append)(const frontend::Invocation&));

}  // namespace cairn::objects
