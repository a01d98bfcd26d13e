// ForwardingFileSystem: passes every call on. A wrapper derives from it, and overrides what it changes.
#pragma once

#include <memory>
#include <string>
#include <vector>

#include "src/env/file.h"

namespace cairn::env {

class ForwardingFileSystem : public FileSystem {
 public:
  // `files` outlives it.
  explicit ForwardingFileSystem(FileSystem& files) : inner_(files) {}

  Result<std::unique_ptr<File>> Open(const std::string& path, OpenMode mode) override {
    return inner_.Open(path, mode);
  }
  Status CreateDirectories(const std::string& path) override {
    return inner_.CreateDirectories(path);
  }
  Result<std::vector<std::string>> List(const std::string& path) override {
    return inner_.List(path);
  }
  bool Exists(const std::string& path) override { return inner_.Exists(path); }
  Status Rename(const std::string& from, const std::string& to) override {
    return inner_.Rename(from, to);
  }
  Status Remove(const std::string& path) override { return inner_.Remove(path); }
  Status SyncDirectory(const std::string& path) override { return inner_.SyncDirectory(path); }
  Result<std::unique_ptr<FileLock>> Lock(const std::string& path) override {
    return inner_.Lock(path);
  }
  Result<DiskSpace> Space(const std::string& path) override { return inner_.Space(path); }

 protected:
  FileSystem& inner() const { return inner_; }

 private:
  FileSystem& inner_;
};

}  // namespace cairn::env
