// The console's calls for a file system and its snapshots.
#pragma once

#include "src/services/common/console.h"
#include "src/services/common/service.h"

namespace cairn::mount {

// `operate` is the call behind `cairn fs`.
void AddFileSystemCalls(const frontend::RootCall& operate, frontend::ConsoleCalls& calls);

}  // namespace cairn::mount
