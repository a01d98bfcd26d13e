// UnsavedFiles: the machine's files, with new contents for some of them in memory. So a renewal counts
// for this process even if it cannot be written. Such contents hold only until the file on the disk
// changes. Any thread may use it.
#pragma once

#include <memory>
#include <string>
#include <vector>

#include "src/env/guarded.h"
#include "src/env/posix/file.h"

namespace cairn::client {

class UnsavedFiles final : public env::FileSystem {
 public:
  // For a file that exists.
  void Put(const std::string& path, const std::string& contents);
  // Writes them in the order in which they came, up to the first that fails, or whose path does not
  // begin with `own`.
  Status Save(const std::string& own);

  Result<std::unique_ptr<env::File>> Open(const std::string& path, env::OpenMode mode) override;
  Status CreateDirectories(const std::string& path) override {
    return disk_.CreateDirectories(path);
  }
  Result<std::vector<std::string>> List(const std::string& path) override {
    return disk_.List(path);
  }
  bool Exists(const std::string& path) override { return disk_.Exists(path); }
  Status Rename(const std::string& from, const std::string& to) override {
    return disk_.Rename(from, to);
  }
  Status Remove(const std::string& path) override { return disk_.Remove(path); }
  Status SyncDirectory(const std::string& path) override { return disk_.SyncDirectory(path); }
  Result<std::unique_ptr<env::FileLock>> Lock(const std::string& path) override {
    return disk_.Lock(path);
  }
  Result<env::DiskSpace> Space(const std::string& path) override { return disk_.Space(path); }

 private:
  struct Change {
    std::string path, before, after;
  };

  // Those that still hold.
  std::vector<Change> Changes();

  env::posix::PosixFileSystem disk_;
  env::Guarded<std::vector<Change>> changes_;
};

}  // namespace cairn::client
