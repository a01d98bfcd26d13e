// The VFS "cairn". It opens links as volumes, and passes all other files on.
#pragma once

#include "src/services/volumes/sqlite/host.h"

namespace cairn::volumes {

// Makes it the default of that copy of SQLite, unless it is there already. Returns null, or the
// reason why it cannot.
const char* InstallVfs(const sqlite3_api_routines& api) noexcept;

}  // namespace cairn::volumes
