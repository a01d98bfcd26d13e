// The console's calls for a file system and its snapshots.
#pragma once

#include "src/services/console/calls.h"
#include "src/services/frontend/service.h"

namespace cairn::mount {

// `table` has the call behind `cairn fs`.
void AddFileSystemCalls(const frontend::CallTable& table, console::ConsoleCalls& calls);

}  // namespace cairn::mount
