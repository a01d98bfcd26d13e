// SystemFile: a file that SQLite's own VFS has opened for us.
#pragma once

#include <cstddef>
#include <memory>

#include "src/services/volumes/sqlite/host.h"

namespace cairn::volumes {

class SystemFile {
 public:
  explicit SystemFile(sqlite3_vfs& system)
      : system_(system), room_(std::make_unique<char[]>(static_cast<size_t>(system.szOsFile))) {}
  SystemFile(const SystemFile&) = delete;
  SystemFile& operator=(const SystemFile&) = delete;
  ~SystemFile() {
    if (file()->pMethods != nullptr) file()->pMethods->xClose(file());
  }

  // In SQLite's folder for temporary files. It has no name, so it vanishes with the process.
  int OpenNameless() {
    constexpr int kFlags = SQLITE_OPEN_TEMP_JOURNAL | SQLITE_OPEN_READWRITE | SQLITE_OPEN_CREATE |
                           SQLITE_OPEN_EXCLUSIVE | SQLITE_OPEN_DELETEONCLOSE;
    return system_.xOpen(&system_, nullptr, file(), kFlags, nullptr);
  }
  int Read(char* to, int count, sqlite3_int64 at) {
    return file()->pMethods->xRead(file(), to, count, at);
  }
  int Write(const char* from, int count, sqlite3_int64 at) {
    return file()->pMethods->xWrite(file(), from, count, at);
  }

 private:
  sqlite3_file* file() { return reinterpret_cast<sqlite3_file*>(room_.get()); }

  sqlite3_vfs& system_;
  std::unique_ptr<char[]> room_;
};

}  // namespace cairn::volumes
