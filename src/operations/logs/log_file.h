// LogFile: keeps a descriptor on the file that has the log's path now.
//
// If another program, such as logrotate, moves or removes the file, the next line opens the path
// again. With a LogRotation it moves full files aside itself, under the names that etcd uses:
// cairn.log becomes cairn-2026-11-22T10-00-00.000.log. If any of this fails, lines go on to the old
// file.
#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "src/base/status.h"
#include "src/config/log_flags.h"

namespace cairn::logging {

class LogFile {
 public:
  // Only a regular file is ever moved or opened again. A link such as /dev/stderr is left alone.
  static Result<std::unique_ptr<LogFile>> Open(const std::string& path,
                                               std::optional<config::LogRotation> rotation,
                                               const std::string& flag = "--log-outputs",
                                               unsigned mode = 0666);
  LogFile(const LogFile&) = delete;
  LogFile& operator=(const LogFile&) = delete;
  ~LogFile();

  // Its number never changes.
  int fd() const { return fd_; }
  // Call it before each line, on one thread at a time. After an error the old file stays in use.
  Status Prepare(size_t line_bytes, int64_t unix_nanos);

 private:
  LogFile(std::string path, std::optional<config::LogRotation> rotation, int fd);
  Status Reopen();
  Status Rotate(int64_t unix_nanos);
  void RemoveOld(int64_t unix_nanos) const;

  const std::string path_;
  const std::optional<config::LogRotation> rotation_;
  const int fd_;
  const bool regular_;
};

// False for a link, wherever it leads.
bool IsRegularFile(const std::string& path);
// The paths of the files that were moved aside from this one, the newest first.
std::vector<std::string> RotatedFilesOf(const std::string& path);

}  // namespace cairn::logging
