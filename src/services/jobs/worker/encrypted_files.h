// EncryptedFiles: a worker's own files, under a key that is only in its memory. Each begins with a
// number that no other has, and which gives it its own key. Any thread may use it.
#pragma once

#include <atomic>
#include <cstdint>
#include <memory>
#include <string>
#include <utility>

#include "src/env/env.h"
#include "src/env/forwarding_file_system.h"

namespace cairn::jobs {

class EncryptedFiles final : public env::ForwardingFileSystem {
 public:
  // Only for paths below `root`. Shipped files stay plain, because programs open them.
  EncryptedFiles(env::FileSystem& files, std::string root)
      : ForwardingFileSystem(files), root_(std::move(root)) {}

  // On the loop. Before the first call it encrypts nothing, and those files are useless afterwards.
  void Begin(env::Executor& random);

  // A hole does not read as zeros.
  Result<std::unique_ptr<env::File>> Open(const std::string& path, env::OpenMode mode) override;

 private:
  const std::string root_;
  std::string secret_;
  std::atomic<bool> begun_ = false;
  std::atomic<uint64_t> last_number_ = 0;
};

}  // namespace cairn::jobs
