#include "src/services/jobs/local/local_tree.h"

#include <fcntl.h>
#include <poll.h>
#include <signal.h>
#include <sys/signalfd.h>
#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <cerrno>
#include <climits>
#include <filesystem>

#include "src/env/posix/descriptor.h"
#include "src/env/posix/error.h"
#include "src/env/posix/file.h"

namespace cairn::jobs {
namespace {

using env::posix::Descriptor;
using env::posix::FileError;
using env::posix::PosixFileSystem;

Status AwaitReady(int fd, short events) {
  static const Descriptor kSignals = [] {
    sigset_t ending{};
    sigemptyset(&ending);
    for (const int number : {SIGINT, SIGTERM, SIGHUP}) sigaddset(&ending, number);
    return Descriptor(::signalfd(-1, &ending, SFD_CLOEXEC));
  }();
  std::array<pollfd, 2> fds = {{{fd, events, 0}, {kSignals.get(), POLLIN, 0}}};
  while (::poll(fds.data(), fds.size(), -1) < 0 && errno == EINTR) {
  }
  return fds[1].revents == 0 ? OkStatus() : Status(StatusCode::kCancelled, "interrupted");
}

Status WriteAllTo(int fd, const std::string& name, const FileTree::Source& source) {
  struct stat file {};
  if (fd < 0 || ::fstat(fd, &file) != 0) return FileError("write", name, errno);
  // A longer write to a pipe could block, and would miss the signal.
  const size_t most = S_ISREG(file.st_mode) ? SIZE_MAX : PIPE_BUF;
  return source([&](std::string_view piece) -> Status {
    while (!piece.empty()) {
      if (Status s = AwaitReady(fd, POLLOUT); !s.ok()) return s;
      const ssize_t written = ::write(fd, piece.data(), std::min(piece.size(), most));
      if (written < 0 && errno == EPIPE) return {StatusCode::kCancelled, "nobody reads " + name};
      if (written < 0 && errno != EAGAIN && errno != EINTR) return FileError("write", name, errno);
      piece.remove_prefix(std::max<ssize_t>(written, 0));
    }
    return OkStatus();
  });
}

}  // namespace

Result<std::optional<InputTree::Entry>> LocalTree::Find(const std::string& path) {
  struct stat file {};
  if (::stat(path.c_str(), &file) == 0)
    return std::optional(
        Entry{"", S_ISDIR(file.st_mode), static_cast<uint64_t>(file.st_size), file.st_mtime});
  if (errno == ENOENT || errno == ENOTDIR) return std::optional<Entry>();
  return FileError("read", path, errno);
}

Result<std::vector<InputTree::Entry>> LocalTree::List(const std::string& folder) {
  auto names = PosixFileSystem().List(folder);
  if (!names.ok()) return names.status();
  std::vector<Entry> entries;
  entries.reserve(names->size());
  for (std::string& name : *names) {
    // A broken link is an error only if the job wants it.
    const auto found = Find(folder + "/" + name);
    entries.push_back(found.ok() ? found->value_or(Entry()) : Entry());
    entries.back().name = std::move(name);
  }
  return entries;
}

// A broken link has only its own time.
Result<int64_t> LocalTree::TimeOf(const std::string& path) {
  struct stat file {};
  if (::lstat(path.c_str(), &file) != 0) return FileError("read", path, errno);
  return int64_t{file.st_mtime};
}

Status LocalTree::Read(const std::string& path, const Sink& sink) {
  // A named pipe may not have a writer yet.
  const Descriptor file(path == kStandardStream
                            ? ::dup(STDIN_FILENO)
                            : ::open(path.c_str(), O_RDONLY | O_NONBLOCK | O_CLOEXEC));
  if (!file.is_open()) return FileError("read", path, errno);
  for (std::string piece(256 << 10, '\0');;) {
    if (Status s = AwaitReady(file.get(), POLLIN); !s.ok()) return s;
    const ssize_t got = ::read(file.get(), piece.data(), piece.size());
    if (got < 0 && (errno == EAGAIN || errno == EINTR)) continue;
    if (got <= 0) return got == 0 ? OkStatus() : FileError("read", path, errno);
    if (Status s = sink({piece.data(), static_cast<size_t>(got)}); !s.ok()) return s;
  }
}

Status LocalTree::Write(const std::string& path, const Source& source) {
  if (path == kStandardStream || path == "/dev/stdout")
    return WriteAllTo(STDOUT_FILENO, "stdout", source);
  if (IsStream(path))
    return WriteAllTo(Descriptor(::open(path.c_str(), O_WRONLY | O_CLOEXEC)).get(), path, source);
  if (Status s = MakeFolder(env::ParentOf(path)); !s.ok()) return s;
  const std::string hidden = env::ParentOf(path) + "/.cairn-copying-" + std::to_string(::getpid());
  const Descriptor file(::open(hidden.c_str(), O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0666));
  Status status = WriteAllTo(file.get(), path, source);
  if (status.ok()) status = Rename(hidden, path);
  if (!status.ok()) ::unlink(hidden.c_str());
  return status;
}

Status LocalTree::MakeFolder(const std::string& path) {
  std::error_code error;
  std::filesystem::create_directories(path, error);
  return error ? FileError("make the folder", path, error.value()) : OkStatus();
}

Status LocalTree::RemoveOne(const std::string& path) { return PosixFileSystem().Remove(path); }

Status LocalTree::Remove(const std::string& path) {
  std::error_code error;
  std::filesystem::remove_all(path, error);
  return error ? FileError("remove", path, error.value()) : OkStatus();
}

bool LocalTree::IsStream(const std::string& path) {
  struct stat file {};
  return path == kStandardStream ||
         (::stat(path.c_str(), &file) == 0 && (S_ISFIFO(file.st_mode) || S_ISCHR(file.st_mode)));
}

Status LocalTree::Rename(const std::string& from, const std::string& to) {
  return PosixFileSystem().Rename(from, to);
}

Status LocalTree::MakeExecutable(const std::string& path) {
  return ::chmod(path.c_str(), 0755) == 0 ? OkStatus() : FileError("chmod", path, errno);
}

}  // namespace cairn::jobs
