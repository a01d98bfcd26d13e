#include "src/env/posix/pipe.h"

#include <fcntl.h>
#include <poll.h>
#include <sys/stat.h>
#include <unistd.h>

#include <cerrno>

#include "src/env/posix/error.h"

namespace cairn::env::posix {
namespace {

// After a call that has failed. The program at the other end may have made the pipe non-blocking.
bool MayRepeatOnPipe(int descriptor, short event) {
  if (errno != EAGAIN) return errno == EINTR;
  pollfd waiting{descriptor, event, 0};
  return ::poll(&waiting, 1, -1) >= 0 || errno == EINTR;
}

}  // namespace

bool Pipe::IsNamedBy(const std::string& path) {
  struct stat found {};
  return path == "-" ||
         (::stat(path.c_str(), &found) == 0 && (S_ISFIFO(found.st_mode) || S_ISCHR(found.st_mode)));
}

Result<std::unique_ptr<Pipe>> Pipe::Open(const std::string& path, Direction direction) {
  const bool in = direction == Direction::kIn;
  const int descriptor =
      path == "-" ? ::fcntl(in ? STDIN_FILENO : STDOUT_FILENO, F_DUPFD_CLOEXEC, 0)
                  : ::open(path.c_str(), (in ? O_RDONLY : O_WRONLY) | O_CLOEXEC | O_NOCTTY);
  if (descriptor < 0) return FileError("open", path, errno);
  std::unique_ptr<Pipe> opened(new Pipe(descriptor, path));
  if (::isatty(descriptor) == 0) return opened;
  return Status(StatusCode::kInvalidArgument,
                "\"" + path + "\" is a terminal; give a file or a pipe");
}

Pipe::~Pipe() { ::close(descriptor_); }

Result<size_t> Pipe::Read(std::span<char> into) {
  size_t done = 0;
  while (done < into.size()) {
    const ssize_t count = ::read(descriptor_, into.data() + done, into.size() - done);
    if (count == 0) break;
    if (count > 0) done += static_cast<size_t>(count);
    if (count < 0 && !MayRepeatOnPipe(descriptor_, POLLIN)) return FileError("read", path_, errno);
  }
  return done;
}

Status Pipe::Write(std::string_view bytes) {
  while (!bytes.empty()) {
    const ssize_t count = ::write(descriptor_, bytes.data(), bytes.size());
    if (count > 0) bytes.remove_prefix(static_cast<size_t>(count));
    if (count < 0 && !MayRepeatOnPipe(descriptor_, POLLOUT))
      return FileError("write", path_, errno);
  }
  return OkStatus();
}

Status Pipe::Sync() {
  if (::fsync(descriptor_) == 0 || errno == EINVAL || errno == EROFS) return OkStatus();
  return FileError("sync", path_, errno);
}

}  // namespace cairn::env::posix
