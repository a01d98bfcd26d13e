#include "src/env/posix/file.h"

#include <dirent.h>
#include <fcntl.h>
#include <linux/fs.h>
#include <linux/magic.h>
#include <sys/ioctl.h>
#include <sys/stat.h>
#include <sys/statfs.h>
#include <sys/statvfs.h>
#include <sys/uio.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <atomic>
#include <cerrno>
#include <cstdio>
#include <cstdlib>
#include <utility>

#include "src/base/log.h"
#include "src/env/disk_reads.h"
#include "src/env/posix/descriptor.h"
#include "src/env/posix/error.h"

namespace cairn::env::posix {
namespace {

constexpr mode_t kFileMode = 0600;
constexpr mode_t kFolderMode = 0700;
// The number of pieces in one pwritev. The system allows up to 1024.
constexpr size_t kMaxFilePieces = 256;

// Repeats a system call while signals interrupt it.
template <class Call>
auto Retry(Call call) {
  decltype(call()) result;
  do {
    result = call();
  } while (result == -1 && errno == EINTR);
  return result;
}

int OpenRetry(const std::string& path, int flags) {
  return Retry([&] { return ::open(path.c_str(), flags | O_CLOEXEC, kFileMode); });
}

// Btrfs needs new blocks for each overwrite, unless the file has the flag NOCOW.
bool CopiesOnWrite(int fd) {
  struct statfs disk {};
  int flags = 0;
  return ::fstatfs(fd, &disk) == 0 && static_cast<uint32_t>(disk.f_type) == BTRFS_SUPER_MAGIC &&
         ::ioctl(fd, FS_IOC_GETFLAGS, &flags) == 0 && (flags & FS_NOCOW_FL) == 0;
}

// Works only on an empty file. Flags about compression must go first, in a call of their own.
Status StopCopyOnWrite(int fd, const std::string& path) {
  int flags = 0;
  bool done = ::ioctl(fd, FS_IOC_GETFLAGS, &flags) == 0;
  flags &= ~(FS_COMPR_FL | FS_NOCOMP_FL);
  done = done && ::ioctl(fd, FS_IOC_SETFLAGS, &flags) == 0;
  flags |= FS_NOCOW_FL;
  done = done && ::ioctl(fd, FS_IOC_SETFLAGS, &flags) == 0;
  return done ? OkStatus() : FileError("set the flag NOCOW of", path, errno);
}

// Returns whether that changed anything. Some file systems refuse direct I/O.
bool SetDirect(int fd, bool on) {
  const int flags = ::fcntl(fd, F_GETFL);
  if (flags < 0 || ((flags & O_DIRECT) != 0) == on) return false;
  return ::fcntl(fd, F_SETFL, flags ^ O_DIRECT) == 0;
}

// Like Retry. If direct I/O is refused only now, the file goes through the page cache from here on.
template <class Call>
ssize_t Transfer(int fd, Call call) {
  const ssize_t n = Retry(call);
  if (n >= 0 || errno != EINVAL) return n;
  SetDirect(fd, false);
  return Retry(call);
}

Result<Descriptor> OpenIn(OpenMode mode, const std::string& path) {
  int flags = O_RDWR;
  if (mode == OpenMode::kRead) flags = O_RDONLY;
  if (mode == OpenMode::kCreate) flags = O_RDWR | O_CREAT;
  if (mode == OpenMode::kCreateNew) flags = O_RDWR | O_CREAT | O_EXCL;
  Descriptor fd(OpenRetry(path, flags));
  if (fd.get() < 0) return FileError("open", path, errno);
  return fd;
}

class PosixFile final : public BulkFile, public DirectReads {
 public:
  PosixFile(std::string path, Descriptor fd) : path_(std::move(path)), fd_(std::move(fd)) {}

  Result<size_t> ReadAt(uint64_t offset, std::span<char> into) override {
    size_t done = 0;
    while (done < into.size()) {
      const ssize_t n = Transfer(fd_.get(), [&] {
        return ::pread(fd_.get(), into.data() + done, into.size() - done,
                       static_cast<off_t>(offset + done));
      });
      if (n < 0) return FileError("read", path_, errno);
      if (n == 0) break;
      done += static_cast<size_t>(n);
    }
    return done;
  }

  Status WriteAt(uint64_t offset, std::span<const std::string_view> pieces) override {
    std::array<iovec, kMaxFilePieces> vectors;
    size_t next = 0;  // the first piece not yet in `vectors`
    size_t begin = 0;
    size_t end = 0;  // [begin, end) of `vectors` is still to be written
    while (true) {
      if (begin == end) {
        begin = end = 0;
        for (; next < pieces.size() && end < vectors.size(); ++next) {
          if (pieces[next].empty()) continue;
          vectors[end++] = {const_cast<char*>(pieces[next].data()), pieces[next].size()};
        }
        if (end == 0) return OkStatus();
      }
      const ssize_t n = Transfer(fd_.get(), [&] {
        return ::pwritev(fd_.get(), &vectors[begin], static_cast<int>(end - begin),
                         static_cast<off_t>(offset));
      });
      if (n < 0) return FileError("write", path_, errno);
      if (n == 0) return FileError("write", path_, ENOSPC);  // no progress, and no reason given
      offset += static_cast<uint64_t>(n);
      for (auto left = static_cast<size_t>(n); left > 0;) {
        iovec& v = vectors[begin];
        const size_t step = std::min(left, v.iov_len);
        v.iov_base = static_cast<char*>(v.iov_base) + step;
        v.iov_len -= step;
        left -= step;
        if (v.iov_len == 0) ++begin;
      }
    }
  }

  // Not repeated after EINTR, because the first attempt may have consumed a disk error. A second
  // attempt would then succeed wrongly.
  Status Sync() override {
    return ::fdatasync(fd_.get()) == 0 ? OkStatus() : FileError("sync", path_, errno);
  }

  // Overwriting what the file holds must need no room either. So Allocate(0) is of use too.
  Status Allocate(uint64_t size) override {
    if (CopiesOnWrite(fd_.get())) {
      if (Status s = WriteInPlaceFromNow(); !s.ok()) return s;
    }
    if (size == 0) return OkStatus();
    if (Retry([&] { return ::fallocate(fd_.get(), 0, 0, static_cast<off_t>(size)); }) == 0) {
      return OkStatus();
    }
    if (errno != EOPNOTSUPP) return FileError("allocate room for", path_, errno);
    return FillWithZeros(size);
  }

  Status Truncate(uint64_t size) override {
    const auto length = static_cast<off_t>(size);
    if (Retry([&] { return ::ftruncate(fd_.get(), length); }) == 0) return OkStatus();
    return FileError("truncate", path_, errno);
  }

  Result<uint64_t> Size() override {
    struct stat info {};
    if (::fstat(fd_.get(), &info) != 0) return FileError("stat", path_, errno);
    return static_cast<uint64_t>(info.st_size);
  }

  // Some file systems accept O_DIRECT and still use the cache, such as ext4 with data=journal.
  bool WereDirect() const override {
#ifdef STATX_DIOALIGN
    struct statx info {};
    return ::statx(fd_.get(), "", AT_EMPTY_PATH, STATX_DIOALIGN, &info) == 0 &&
           (info.stx_mask & STATX_DIOALIGN) != 0 && info.stx_dio_offset_align != 0 &&
           (::fcntl(fd_.get(), F_GETFL) & O_DIRECT) != 0;
#else
    return false;
#endif
  }

  bool ReadCached(uint64_t offset, std::span<char> into) override {
    const iovec all{into.data(), into.size()};
    const int flags = in_memory_.load(std::memory_order_relaxed) ? 0 : RWF_NOWAIT;
    const ssize_t read = ::preadv2(fd_.get(), &all, 1, static_cast<off_t>(offset), flags);
    if (read >= 0 || errno != EOPNOTSUPP || flags == 0) return read == std::ssize(into);
    struct statfs system {};
    if (::fstatfs(fd_.get(), &system) != 0 || system.f_type != TMPFS_MAGIC) return false;
    in_memory_ = true;
    return ReadCached(offset, into);
  }

  void StartWriteback(uint64_t offset, uint64_t bytes) override {
    (void)::sync_file_range(fd_.get(), static_cast<off_t>(offset), static_cast<off_t>(bytes),
                            SYNC_FILE_RANGE_WRITE);
  }

  Status Punch(uint64_t offset, uint64_t bytes) override {
    const int result = Retry([&] {
      return ::fallocate(fd_.get(), FALLOC_FL_PUNCH_HOLE | FALLOC_FL_KEEP_SIZE,
                         static_cast<off_t>(offset), static_cast<off_t>(bytes));
    });
    if (result == 0) return OkStatus();
    if (errno != EOPNOTSUPP) return FileError("punch a hole in", path_, errno);
    return Status(StatusCode::kUnimplemented, "the file system of " + path_ + " has no holes");
  }

 private:
  // A file with contents cannot get the flag, so a copy takes its place. After a crash, the name
  // has the old file or the whole copy. If no copy can be made, the old file still works.
  Status WriteInPlaceFromNow() {
    const Result<uint64_t> size = Size();
    if (!size.ok()) return size.status();
    if (*size == 0) return WarnIfNotInPlace(StopCopyOnWrite(fd_.get(), path_));
    const std::string beside = path_ + ".new";
    Descriptor fd(OpenRetry(beside, O_RDWR | O_CREAT | O_TRUNC));
    if (fd.get() < 0) return WarnIfNotInPlace(FileError("open", beside, errno));
    PosixFile copy(beside, std::move(fd));
    Status s = StopCopyOnWrite(copy.fd_.get(), beside);
    if (s.ok()) s = CopyTo(copy, *size);
    if (s.ok()) s = PosixFileSystem().Rename(beside, path_);
    if (!s.ok()) {
      ::unlink(beside.c_str());
      return WarnIfNotInPlace(s);
    }
    if (Retry([&] { return ::dup3(copy.fd_.get(), fd_.get(), O_CLOEXEC); }) < 0) {
      return FileError("open", path_, errno);
    }
    return PosixFileSystem().SyncDirectory(ParentOf(path_));
  }

  Status CopyTo(File& copy, uint64_t size) {
    std::string piece(size_t{1} << 20, '\0');
    for (uint64_t at = 0; at < size; at += piece.size()) {
      const Result<size_t> read = ReadAt(at, piece);
      if (!read.ok()) return read.status();
      if (Status s = copy.WriteAt(at, std::string_view(piece).substr(0, *read)); !s.ok()) return s;
    }
    return copy.Sync();
  }

  Status WarnIfNotInPlace(const Status& why) const {
    if (why.ok()) return OkStatus();
    log::Warn("Btrfs keeps no room for this file, so a full disk will stop its writes",
              {{"file", path_}, {"error", why}});
    return OkStatus();
  }

  // For file systems that cannot reserve space. Writing is then the only way to allocate it.
  Status FillWithZeros(uint64_t size) {
    auto have = Size();
    if (!have.ok()) return have.status();
    const std::string zeros(size_t{1} << 20, '\0');
    for (uint64_t at = *have; at < size;) {
      const auto step = static_cast<size_t>(std::min<uint64_t>(zeros.size(), size - at));
      if (Status s = File::WriteAt(at, std::string_view(zeros).substr(0, step)); !s.ok()) return s;
      at += step;
    }
    return OkStatus();
  }

  const std::string path_;
  const Descriptor fd_;
  std::atomic<bool> in_memory_ = false;  // on tmpfs, which refuses RWF_NOWAIT
};

class PosixLock final : public FileLock {
 public:
  explicit PosixLock(Descriptor fd) : fd_(std::move(fd)) {}

 private:
  const Descriptor fd_;  // closing it releases the lock
};

}  // namespace

Result<std::unique_ptr<File>> PosixFileSystem::Open(const std::string& path, OpenMode mode) {
  Result<Descriptor> fd = OpenIn(mode, path);
  if (!fd.ok()) return fd.status();
  return std::unique_ptr<File>(std::make_unique<PosixFile>(path, std::move(*fd)));
}

// The flags come after the open, which would create the file and then fail if it refuses one.
Result<std::unique_ptr<BulkFile>> PosixFileSystem::OpenBulk(const std::string& path, OpenMode mode,
                                                            Caching caching) {
  Result<Descriptor> fd = OpenIn(mode, path);
  if (!fd.ok()) return fd.status();
  // To note the time of access, ReadCached would wait for the journal. Only the owner may omit it.
  if (mode == OpenMode::kRead) (void)::fcntl(fd->get(), F_SETFL, O_NOATIME);
  if (caching == Caching::kDirect) SetDirect(fd->get(), true);
  return std::unique_ptr<BulkFile>(std::make_unique<PosixFile>(path, std::move(*fd)));
}

Status PosixFileSystem::CreateDirectories(const std::string& path) {
  struct stat info {};
  if (::stat(path.c_str(), &info) == 0) {
    return S_ISDIR(info.st_mode) ? OkStatus() : FileError("create folder", path, ENOTDIR);
  }
  if (errno != ENOENT) return FileError("create folder", path, errno);
  const std::string parent = ParentOf(path);
  if (Status s = CreateDirectories(parent); !s.ok()) return s;
  if (::mkdir(path.c_str(), kFolderMode) != 0 && errno != EEXIST) {
    return FileError("create folder", path, errno);
  }
  return SyncDirectory(parent);
}

Result<std::vector<std::string>> PosixFileSystem::List(const std::string& path) {
  DIR* folder = ::opendir(path.c_str());
  if (folder == nullptr) return FileError("list", path, errno);
  std::vector<std::string> names;
  errno = 0;
  while (const dirent* entry = ::readdir(folder)) {
    const std::string_view name = entry->d_name;
    if (name != "." && name != "..") names.emplace_back(name);
    errno = 0;
  }
  const int error = errno;
  ::closedir(folder);
  if (error != 0) return FileError("list", path, error);
  std::sort(names.begin(), names.end());
  return names;
}

bool PosixFileSystem::Exists(const std::string& path) {
  struct stat info {};
  return ::lstat(path.c_str(), &info) == 0;
}

Status PosixFileSystem::Rename(const std::string& from, const std::string& to) {
  if (::rename(from.c_str(), to.c_str()) == 0) return OkStatus();
  return FileError("rename", from + " to " + to, errno);
}

Status PosixFileSystem::Link(const std::string& from, const std::string& to) {
  if (::link(from.c_str(), to.c_str()) == 0) return OkStatus();
  if (errno == EPERM || errno == EOPNOTSUPP || errno == ENOSYS || errno == EXDEV) {
    return Status(StatusCode::kUnimplemented, "no hard link leads from " + from + " to " + to);
  }
  return FileError("link", from + " to " + to, errno);
}

Status PosixFileSystem::Remove(const std::string& path) {
  if (std::remove(path.c_str()) == 0) return OkStatus();
  return FileError("remove", path, errno);
}

Status PosixFileSystem::SyncDirectory(const std::string& path) {
  const Descriptor fd(OpenRetry(path, O_RDONLY | O_DIRECTORY));
  if (fd.get() < 0) return FileError("open folder", path, errno);
  // Some file systems cannot sync a folder and return EINVAL. Their names are durable without it.
  if (::fsync(fd.get()) != 0 && errno != EINVAL) return FileError("sync folder", path, errno);
  return OkStatus();
}

Result<std::unique_ptr<FileLock>> PosixFileSystem::Lock(const std::string& path) {
  Descriptor fd(OpenRetry(path, O_RDWR | O_CREAT));
  if (fd.get() < 0) return FileError("open lock file", path, errno);
  // An open-file-description lock. Unlike a classic fcntl lock it also works within one process,
  // and it survives when another descriptor of the file is closed.
  struct flock whole {};
  whole.l_type = F_WRLCK;
  whole.l_whence = SEEK_SET;
  if (Retry([&] { return ::fcntl(fd.get(), F_OFD_SETLK, &whole); }) != 0) {
    if (errno == EAGAIN || errno == EACCES) {
      return Status(StatusCode::kUnavailable, "lock " + path + ": held by another process");
    }
    return FileError("lock", path, errno);
  }
  return std::unique_ptr<FileLock>(std::make_unique<PosixLock>(std::move(fd)));
}

Result<DiskSpace> PosixFileSystem::Space(const std::string& path) {
  struct statvfs info {};
  if (Retry([&] { return ::statvfs(path.c_str(), &info); }) != 0) {
    return FileError("measure the disk of", path, errno);
  }
  return DiskSpace{uint64_t{info.f_bavail} * info.f_frsize,
                   uint64_t{info.f_blocks} * info.f_frsize};
}

Result<Mount> PosixFileSystem::MountOf(const std::string& path) {
  Mount mount;
  for (std::string at = RealPath(path);; at = ParentOf(at)) {
    struct stat info {};
    if (::stat(at.c_str(), &info) == 0) {
      if (!mount.point.empty() && info.st_dev != mount.device) return mount;
      mount = {at, info.st_dev};
    } else if (errno != ENOENT) {
      return FileError("stat", at, errno);
    }
    if (at == "/" || at == ".") return mount;
  }
}

std::string RealPath(const std::string& path) {
  std::string rest;
  for (std::string there = path;; there = ParentOf(there)) {
    if (char* real = ::realpath(there.c_str(), nullptr)) {
      const std::string begin = real;
      std::free(real);
      return NormalPath(begin + rest);
    }
    if (there == "/" || there == ".") return NormalPath(path);
    rest = there.substr(there.rfind('/') + 1).insert(0, "/") + rest;
  }
}

}  // namespace cairn::env::posix
