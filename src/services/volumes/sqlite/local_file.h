// Local databases stay files of the system's VFS. We only listen to a few of their calls, so that
// they do not commit together with a volume (participant.h).
#pragma once

#include "src/services/volumes/sqlite/host.h"

namespace cairn::volumes {

// `file` is open, under SQLite's `name`. Closing it undoes both.
void WatchLocalDatabase(const Host& host, const char* name, sqlite3_file* file);
void WatchLocalWal(const Host& host, const char* name, sqlite3_file* file);

}  // namespace cairn::volumes
