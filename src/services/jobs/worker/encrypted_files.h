// EncryptedFiles: a worker's own files, under a key that is only in its memory. Each begins with a
// number that no other has, and which gives it its own key. Any thread may use it.
#pragma once

#include <atomic>
#include <cstdint>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "src/env/env.h"

namespace cairn::jobs {

class EncryptedFiles final : public env::FileSystem {
 public:
  // Only for paths below `root`. Shipped files stay plain, because programs open them.
  EncryptedFiles(env::FileSystem& files, std::string root)
      : files_(files), root_(std::move(root)) {}

  // On the loop. Before the first call it encrypts nothing, and those files are useless afterwards.
  void Begin(env::Executor& random);

  // A hole does not read as zeros.
  Result<std::unique_ptr<env::File>> Open(const std::string& path, env::OpenMode mode) override;
  Status CreateDirectories(const std::string& path) override {
    return files_.CreateDirectories(path);
  }
  Result<std::vector<std::string>> List(const std::string& path) override {
    return files_.List(path);
  }
  bool Exists(const std::string& path) override { return files_.Exists(path); }
  Status Rename(const std::string& from, const std::string& to) override {
    return files_.Rename(from, to);
  }
  Status Remove(const std::string& path) override { return files_.Remove(path); }
  Status SyncDirectory(const std::string& path) override { return files_.SyncDirectory(path); }
  Result<std::unique_ptr<env::FileLock>> Lock(const std::string& path) override {
    return files_.Lock(path);
  }
  Result<env::DiskSpace> Space(const std::string& path) override { return files_.Space(path); }

 private:
  env::FileSystem& files_;
  const std::string root_;
  std::string secret_;
  std::atomic<bool> begun_ = false;
  std::atomic<uint64_t> last_number_ = 0;
};

}  // namespace cairn::jobs
