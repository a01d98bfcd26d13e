// OpenFile: a file of ours as SQLite uses it. The functions are those of sqlite3_io_methods.
#pragma once

#include <cstddef>
#include <cstdint>

#include "src/services/volumes/sqlite/host.h"

namespace cairn::volumes {

class OpenFile {
 public:
  virtual ~OpenFile() = default;

  virtual int Read(char* to, size_t count, uint64_t at) = 0;
  virtual int Write(const char* from, size_t count, uint64_t at) = 0;
  virtual int Truncate(uint64_t size) = 0;
  virtual uint64_t size() const = 0;
  virtual int Lock(int /*level*/) { return SQLITE_OK; }
  virtual int Unlock(int /*level*/) { return SQLITE_OK; }
  virtual int Control(int /*what*/, void* /*argument*/) { return SQLITE_NOTFOUND; }
  // The last call before a file is destroyed, unless it has thrown an exception.
  virtual void Close() {}
};

}  // namespace cairn::volumes
