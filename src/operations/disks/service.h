// `cairn disk`, `node` and `objects`, and the calls that answer them (docs/operating/disks.md).
#pragma once

#include "src/services/frontend/service.h"

namespace cairn::objects {

// It comes after the object store's service.
frontend::Service DisksService();

frontend::Command DiskCommand();
frontend::Command NodeCommand();
// `append` runs the verb of that name, which is a client of S3.
frontend::Command ObjectsCommand(Result<int> (*append)(const frontend::Invocation&));

}  // namespace cairn::objects
