#include "src/env/posix/rewrite.h"

#include <fcntl.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <sys/xattr.h>
#include <unistd.h>

#include <cerrno>
#include <cstdio>
#include <cstdlib>
#include <utility>

#include "src/env/posix/descriptor.h"
#include "src/env/posix/error.h"
#include "src/env/posix/file.h"

namespace cairn::env::posix {
namespace {

constexpr char kAclOfRewritten[] = "system.posix_acl_access";

class FolderLock final : public FileLock {
 public:
  explicit FolderLock(Descriptor folder) : folder_(std::move(folder)) {}
  // Closing would not do, because a child may have inherited the descriptor.
  ~FolderLock() override { ::flock(folder_.get(), LOCK_UN); }

 private:
  const Descriptor folder_;
};

// False: see errno.
bool FillLike(int fd, const std::string& path, const struct stat& old, std::string_view contents) {
  while (!contents.empty()) {
    const ssize_t written = ::write(fd, contents.data(), contents.size());
    if (written < 0 && errno != EINTR) return false;
    if (written > 0) contents.remove_prefix(static_cast<size_t>(written));
  }
  if (::fchown(fd, old.st_uid, old.st_gid) != 0 || ::fchmod(fd, old.st_mode & 0777) != 0)
    return false;
  std::string acl(64 << 10, '\0');
  const ssize_t size = ::lgetxattr(path.c_str(), kAclOfRewritten, acl.data(), acl.size());
  if (size > 0 && ::fsetxattr(fd, kAclOfRewritten, acl.data(), static_cast<size_t>(size), 0) != 0)
    return false;
  return ::fsync(fd) == 0;
}

}  // namespace

Result<std::unique_ptr<FileLock>> LockFolder(const std::string& path, bool wait) {
  Descriptor folder(::open(path.c_str(), O_RDONLY | O_DIRECTORY | O_CLOEXEC));
  if (!folder.is_open()) return FileError("open", path, errno);
  while (::flock(folder.get(), wait ? LOCK_EX : LOCK_EX | LOCK_NB) != 0) {
    if (errno == EWOULDBLOCK)
      return Status(StatusCode::kUnavailable, "lock " + path + ": held by another process");
    if (errno != EINTR) break;
  }
  return std::unique_ptr<FileLock>(std::make_unique<FolderLock>(std::move(folder)));
}

Status RewriteFile(const std::string& path, std::string_view contents) {
  struct stat old {};
  if (::lstat(path.c_str(), &old) != 0) return FileError("look at", path, errno);
  if (!S_ISREG(old.st_mode) || (old.st_mode & S_IWUSR) == 0)
    return {StatusCode::kPermissionDenied, path + " is read-only, or a symbolic link"};
  std::string draft = path + ".XXXXXX";
  const Descriptor file(::mkostemp(draft.data(), O_CLOEXEC));
  if (!file.is_open()) return FileError("write beside", path, errno);
  if (FillLike(file.get(), path, old, contents) && ::rename(draft.c_str(), path.c_str()) == 0)
    return PosixFileSystem().SyncDirectory(ParentOf(path));
  const int error = errno;
  ::unlink(draft.c_str());
  return FileError("rewrite", path, error);
}

}  // namespace cairn::env::posix
