#include "src/env/posix/folder.h"

#include <fcntl.h>
#include <sys/stat.h>
#include <sys/xattr.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <cerrno>
#include <chrono>
#include <climits>
#include <cstdio>
#include <random>
#include <tuple>

#include "src/base/hex.h"
#include "src/base/invalid.h"
#include "src/base/quoted.h"
#include "src/env/posix/error.h"

namespace cairn::env::posix {
namespace {

constexpr uid_t kSameOwner = static_cast<uid_t>(-1);

Status CheckEntryName(const std::string& name) {
  const bool plain = !name.empty() && name.size() <= NAME_MAX && name != "." && name != ".." &&
                     name.find_first_of(std::string_view("/\0", 2)) == std::string::npos;
  return plain ? OkStatus() : Invalid("no file can have the name " + Quoted(name));
}

std::string DraftName() {
  std::random_device random;
  return ".cairn-" + PaddedHex(uint64_t{random()} << 32 | random());
}

std::array<timespec, 2> TimesOf(const FileTraits& traits) {
  const std::chrono::nanoseconds time(traits.modified_ns);
  const auto seconds = std::chrono::floor<std::chrono::seconds>(time);
  const timespec modified{seconds.count(), (time - seconds).count()};
  const timespec untouched{0, UTIME_OMIT};
  return {untouched, traits.modified_ns != 0 ? modified : untouched};
}

// Where a trait cannot be set, the mode gives up what it would then grant to the wrong people.
Status ApplyTraits(int fd, const FileTraits& traits, const std::string& path) {
  uint32_t mode = traits.mode & 07777;
  if (::fchown(fd, traits.uid, traits.gid) != 0) {
    mode &= ~uint32_t{S_ISUID};
    if (::fchown(fd, kSameOwner, traits.gid) != 0)
      mode &= ~uint32_t{S_ISGID | S_IRWXG} | (mode & S_IRWXO) << 3;
  }
  for (const auto& [name, value] : traits.xattrs) {
    const bool set = ::fsetxattr(fd, name.c_str(), value.data(), value.size(), 0) == 0;
    if (!set && name == "system.posix_acl_access") mode &= ~uint32_t{S_IRWXG};
  }
  // Some file systems have no modes.
  if (::fchmod(fd, mode) != 0 && errno != EPERM && errno != EOPNOTSUPP)
    return FileError("chmod", path, errno);
  if (::futimens(fd, TimesOf(traits).data()) != 0 && errno != EPERM)
    return FileError("set the time of", path, errno);
  return OkStatus();
}

Status WriteAllAt(int fd, uint64_t offset, std::string_view bytes, const std::string& path) {
  while (!bytes.empty()) {
    const ssize_t count = ::pwrite(fd, bytes.data(), bytes.size(), static_cast<off_t>(offset));
    if (count < 0 && errno == EINTR) continue;
    if (count < 0) return FileError("write", path, errno);
    bytes.remove_prefix(static_cast<size_t>(count));
    offset += static_cast<uint64_t>(count);
  }
  return OkStatus();
}

}  // namespace

// A folder that may be written but not read will do too.
Result<Folder> Folder::Open(const std::string& path) {
  Descriptor fd(::open(path.c_str(), O_PATH | O_DIRECTORY | O_CLOEXEC));
  if (!fd.is_open()) return FileError("open the folder", path, errno);
  return Folder(std::move(fd), path, false);
}

std::string Folder::PathOf(const std::string& name) const {
  return path_ + (path_.ends_with('/') ? "" : "/") + name;
}

Result<Folder> Folder::Enter(const std::string& name) const {
  if (Status s = CheckEntryName(name); !s.ok()) return s;
  const std::string path = PathOf(name);
  const bool is_new = ::mkdirat(fd_.get(), name.c_str(), 0700) == 0;
  if (!is_new && errno != EEXIST) return FileError("make the folder", path, errno);
  const int flags = (is_new ? O_RDONLY : O_PATH) | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC;
  Descriptor fd(::openat(fd_.get(), name.c_str(), flags));
  if (fd.is_open()) return Folder(std::move(fd), path, is_new);
  if (errno != ENOTDIR && errno != ELOOP) return FileError("open the folder", path, errno);
  return Status(StatusCode::kAlreadyExists, Quoted(path) + " exists, and is no folder");
}

Result<std::optional<FileTraits>> Folder::MakeWay(const std::string& name, uint32_t type,
                                                  bool replace) const {
  if (Status s = CheckEntryName(name); !s.ok()) return s;
  const std::string path = PathOf(name);
  struct stat old {};
  if (::fstatat(fd_.get(), name.c_str(), &old, AT_SYMLINK_NOFOLLOW) != 0) {
    if (errno != ENOENT) return FileError("look for", path, errno);
    return std::optional<FileTraits>();
  }
  const bool is_alike = (old.st_mode & S_IFMT) == type;
  if (is_alike && replace)
    return std::optional(FileTraits{old.st_mode & 0777, old.st_uid, old.st_gid});
  return Status(StatusCode::kAlreadyExists,
                Quoted(path) + (is_alike ? " exists" : " exists, and is of another type"));
}

// NFS has no RENAME_NOREPLACE, but a link refuses a taken name too.
Status Folder::Publish(const std::string& draft, const std::string& name, bool replace) const {
  const int at = fd_.get();
  if (::renameat2(at, draft.c_str(), at, name.c_str(), replace ? 0 : RENAME_NOREPLACE) == 0)
    return OkStatus();
  const bool linked = errno == EINVAL && ::linkat(at, draft.c_str(), at, name.c_str(), 0) == 0;
  const int error = errno;
  ::unlinkat(at, draft.c_str(), 0);
  return linked ? OkStatus() : FileError("make", PathOf(name), error);
}

Status Folder::AddFile(const std::string& name, uint64_t size,
                       const std::optional<FileTraits>& traits, bool replace,
                       absl::FunctionRef<Status(WriteAt)> fill) const {
  const Result<std::optional<FileTraits>> old = MakeWay(name, S_IFREG, replace);
  if (!old.ok()) return old.status();
  const std::string draft = DraftName(), path = PathOf(name);
  const Descriptor file(
      ::openat(fd_.get(), draft.c_str(), O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0600));
  if (!file.is_open()) return FileError("make", path, errno);
  Status status = fill([&](uint64_t offset, std::string_view bytes) {
    return WriteAllAt(file.get(), offset, bytes, path);
  });
  if (status.ok() && ::ftruncate(file.get(), static_cast<off_t>(size)) != 0)
    status = FileError("write", path, errno);
  const std::optional<FileTraits>& wanted = traits ? traits : *old;
  if (status.ok() && wanted) status = ApplyTraits(file.get(), *wanted, path);
  // A network's file system may tell only now that it is full.
  if (status.ok() && ::fsync(file.get()) != 0) status = FileError("write", path, errno);
  if (status.ok()) return Publish(draft, name, old->has_value());
  ::unlinkat(fd_.get(), draft.c_str(), 0);
  return status;
}

Status Folder::AddLink(const std::string& name, const std::string& target, const FileTraits& traits,
                       bool replace) const {
  const Result<std::optional<FileTraits>> old = MakeWay(name, S_IFLNK, replace);
  if (!old.ok()) return old.status();
  const std::string draft = DraftName();
  if (::symlinkat(target.c_str(), fd_.get(), draft.c_str()) != 0)
    return FileError("make", PathOf(name), errno);
  // Neither decides who may follow it.
  std::ignore = ::fchownat(fd_.get(), draft.c_str(), traits.uid, traits.gid, AT_SYMLINK_NOFOLLOW);
  ::utimensat(fd_.get(), draft.c_str(), TimesOf(traits).data(), AT_SYMLINK_NOFOLLOW);
  return Publish(draft, name, old->has_value());
}

Status Folder::Finish(const FileTraits& traits) const {
  return is_new_ ? ApplyTraits(fd_.get(), traits, path_) : OkStatus();
}

OwnIds ReadOwnIds() {
  OwnIds ids{::geteuid(), ::getegid()};
  ids.groups.resize(static_cast<size_t>(std::max(::getgroups(0, nullptr), 0)));
  const int count = ::getgroups(static_cast<int>(ids.groups.size()), ids.groups.data());
  ids.groups.resize(static_cast<size_t>(std::max(count, 0)));
  return ids;
}

}  // namespace cairn::env::posix
