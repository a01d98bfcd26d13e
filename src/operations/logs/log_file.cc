#include "src/operations/logs/log_file.h"

#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <cstring>
#include <filesystem>
#include <functional>
#include <utility>

#include "src/base/quoted.h"
#include "src/operations/logs/log_line.h"

namespace cairn::logging {
namespace {

namespace fs = std::filesystem;

constexpr int64_t kNanosPerMilli = 1'000'000;
constexpr int64_t kNanosPerDay = 86'400'000 * kNanosPerMilli;

int OpenToAppend(const std::string& path, mode_t mode) {
  return ::open(path.c_str(), O_WRONLY | O_CREAT | O_APPEND | O_CLOEXEC, mode);
}

// These names sort by time.
std::string RotatedName(const fs::path& log, int64_t unix_nanos) {
  std::string time = Timestamp(unix_nanos, 3);
  time.pop_back();
  std::ranges::replace(time, ':', '-');
  return log.stem().string() + '-' + time + log.extension().string();
}

bool IsRotatedName(const fs::path& log, const std::string& name) {
  const auto digit = [](char c) { return c >= '0' && c <= '9'; };
  return name.starts_with(log.stem().string()) && name.ends_with(log.extension().string()) &&
         std::ranges::equal(name, RotatedName(log, 0),
                            [&](char a, char b) { return a == b || (digit(a) && digit(b)); });
}

}  // namespace

bool IsRegularFile(const std::string& path) {
  struct stat file = {};
  return ::lstat(path.c_str(), &file) == 0 && S_ISREG(file.st_mode);
}

std::vector<std::string> RotatedFilesOf(const std::string& path) {
  std::vector<std::string> paths;
  std::error_code error;
  for (fs::directory_iterator at(fs::path(path).replace_filename("."), error), end;
       !error && at != end; at.increment(error)) {
    if (IsRotatedName(path, at->path().filename())) paths.push_back(at->path());
  }
  std::ranges::sort(paths, std::greater());
  return paths;
}

Result<std::unique_ptr<LogFile>> LogFile::Open(const std::string& path,
                                               std::optional<config::LogRotation> rotation,
                                               const std::string& flag, unsigned mode) {
  const int fd = OpenToAppend(path, mode);
  if (fd < 0) {
    return Status(StatusCode::kInvalidArgument,
                  flag + ": cannot write to " + Quoted(path) + ": " + std::strerror(errno));
  }
  return std::unique_ptr<LogFile>(new LogFile(path, rotation, fd));
}

LogFile::LogFile(std::string path, std::optional<config::LogRotation> rotation, int fd)
    : path_(std::move(path)), rotation_(rotation), fd_(fd), regular_(IsRegularFile(path_)) {}

LogFile::~LogFile() { ::close(fd_); }

Status LogFile::Prepare(size_t line_bytes, int64_t unix_nanos) {
  struct stat open = {}, named = {};
  if (!regular_ || ::fstat(fd_, &open) != 0) return OkStatus();
  if (::stat(path_.c_str(), &named) != 0 || named.st_dev != open.st_dev ||
      named.st_ino != open.st_ino) {
    return Reopen();
  }
  const auto bytes = static_cast<uint64_t>(open.st_size);
  const bool full = rotation_ && bytes > 0 && bytes + line_bytes > rotation_->max_bytes;
  return full ? Rotate(unix_nanos) : OkStatus();
}

// A new file is as private as the old one.
Status LogFile::Reopen() {
  struct stat old = {};
  const int fd = ::fstat(fd_, &old) == 0 ? OpenToAppend(path_, old.st_mode & 0777) : -1;
  if (fd < 0) {
    return {StatusCode::kUnavailable, "cannot open " + Quoted(path_) + ": " + std::strerror(errno)};
  }
  ::dup3(fd, fd_, O_CLOEXEC);
  ::close(fd);
  return OkStatus();
}

Status LogFile::Rotate(int64_t unix_nanos) {
  fs::path aside = path_;
  std::error_code error;
  while (fs::exists(aside.replace_filename(RotatedName(path_, unix_nanos)), error)) {
    unix_nanos += kNanosPerMilli;
  }
  fs::rename(path_, aside, error);
  if (error) {
    return {StatusCode::kUnavailable, "cannot rename " + Quoted(path_) + ": " + error.message()};
  }
  RemoveOld(unix_nanos);
  return Reopen();
}

void LogFile::RemoveOld(int64_t unix_nanos) const {
  const int64_t days = std::min<int64_t>(rotation_->max_age_days, unix_nanos / kNanosPerDay);
  const std::string oldest = days == 0 ? "" : RotatedName(path_, unix_nanos - days * kNanosPerDay);
  size_t count = 0;
  std::error_code error;
  for (const std::string& path : RotatedFilesOf(path_)) {
    const bool too_many = rotation_->max_backups > 0 && ++count > rotation_->max_backups;
    if (too_many || fs::path(path).filename().string() < oldest) fs::remove(path, error);
  }
}

}  // namespace cairn::logging
