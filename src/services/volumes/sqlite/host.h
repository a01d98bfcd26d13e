// Host: one copy of SQLite in the process. A program may have several, each with its own functions.
#pragma once

#define SQLITE_CORE 1  // otherwise the header redirects all calls to one global copy
#include <sqlite3ext.h>

#include <string_view>

namespace cairn::volumes {

// Never destroyed.
struct Host {
  const sqlite3_api_routines& api;
  sqlite3_vfs& system;  // the default before ours
  sqlite3_vfs vfs;      // ours

  // Writes to SQLite's log, and returns `code`. Few programs show that log, so the variable
  // CAIRN_SQLITE_LOG sends a copy to the standard error.
  int Log(int code, std::string_view text) const;
  // The same for a link that cannot be opened, or a use that we forbid. SQLite's own message would
  // mislead, so the copy is sent unless that variable is false.
  int Refuse(int code, std::string_view text) const;
};

}  // namespace cairn::volumes
