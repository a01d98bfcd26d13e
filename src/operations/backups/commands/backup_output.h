// BackupOutput: where `cairn backup` writes. A file gets its name only when it is whole and durable.
// Until then it is NAME.part, which a failed command removes.
#pragma once

#include <cstdint>
#include <memory>
#include <string>
#include <string_view>

#include "src/base/status.h"
#include "src/env/file.h"
#include "src/env/posix/pipe.h"

namespace cairn::backup {

class BackupOutput {
 public:
  explicit BackupOutput(env::FileSystem& files) : files_(files) {}
  BackupOutput(const BackupOutput&) = delete;
  BackupOutput& operator=(const BackupOutput&) = delete;
  ~BackupOutput();

  // "-" is the standard output.
  Status Open(const std::string& path);
  Status Write(std::string_view bytes);
  // Takes back all but the first `bytes`. A pipe cannot do that.
  Status CutTo(uint64_t bytes);
  Status Finish();

  bool is_pipe() const { return pipe_ != nullptr; }
  uint64_t size() const { return size_; }

 private:
  std::string PartPath() const { return path_ + ".part"; }

  env::FileSystem& files_;
  std::string path_;
  std::unique_ptr<env::posix::Pipe> pipe_;
  std::unique_ptr<env::FileLock> lock_;  // held while the unfinished file exists
  std::unique_ptr<env::File> file_;
  uint64_t size_ = 0;
};

}  // namespace cairn::backup
