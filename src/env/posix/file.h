// The files of this machine.
#pragma once

#include "src/env/bulk_file.h"
#include "src/env/file.h"

namespace cairn::env::posix {

// Stateless, so any number of threads may share one. Only the owner can access new files (mode
// 0600, folders 0700).
class PosixFileSystem final : public FileSystem, public BulkFiles {
 public:
  Result<std::unique_ptr<File>> Open(const std::string& path, OpenMode mode) override;
  // Also makes the names of all folders that it creates durable.
  Status CreateDirectories(const std::string& path) override;
  Result<std::vector<std::string>> List(const std::string& path) override;
  bool Exists(const std::string& path) override;
  Status Rename(const std::string& from, const std::string& to) override;
  // Removes a file or an empty folder.
  Status Remove(const std::string& path) override;
  Status SyncDirectory(const std::string& path) override;
  // Creates the file if it is missing and never removes it, because removing it could break another
  // process's lock.
  Result<std::unique_ptr<FileLock>> Lock(const std::string& path) override;
  Result<DiskSpace> Space(const std::string& path) override;

  Result<std::unique_ptr<BulkFile>> OpenBulk(const std::string& path, OpenMode mode,
                                             Caching caching) override;
  Status Link(const std::string& from, const std::string& to) override;
  // A bind mount within one file system is not seen.
  Result<Mount> MountOf(const std::string& path) override;
};

// The real location of a path: absolute, with links resolved as far as the path exists.
std::string RealPath(const std::string& path);

}  // namespace cairn::env::posix
