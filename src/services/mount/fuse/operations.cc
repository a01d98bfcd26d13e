// One function for each request of FUSE. To all others libfuse replies ENOSYS, and the kernel then
// does without them.
#include <fcntl.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <limits>
#include <string_view>

#include "src/services/mount/fuse/fuse_kernel.h"

namespace cairn::mount {
namespace {

FuseKernel& TheKernel() { return FuseKernel::instance(); }
Client& TheClient() { return TheKernel().client(); }
Request Accepted(fuse_req_t request) { return TheKernel().Accept(request); }
HandleId HandleIn(const fuse_file_info* file) { return HandleId(file->fh); }
Ino InoIn(fuse_ino_t node) { return TheKernel().InoOf(node); }

Timestamp ToTimestamp(const timespec& time) {
  constexpr int64_t kSecond = 1'000'000'000;
  constexpr int64_t kMost = std::numeric_limits<Timestamp>::max() / kSecond - 1;
  return std::clamp<int64_t>(time.tv_sec, -kMost, kMost) * kSecond + time.tv_nsec;
}

void AddNames(fuse_lowlevel_ops& on) {
  on.lookup = [](fuse_req_t request, fuse_ino_t directory, const char* name) {
    if (std::string_view(name) == ".") return TheKernel().ResolveHandle(request, InoIn(directory));
    // Older kernels revalidate a file without a name by looking up "/" in it.
    TheClient().Lookup(Accepted(request), InoIn(directory), name[0] == '/' ? "." : name);
  };
  // libfuse also calls it for each inode of a batch.
  on.forget = [](fuse_req_t request, fuse_ino_t ino, uint64_t lookups) {
    TheClient().Forget(InoIn(ino), lookups);
    TheKernel().libfuse().reply_none(request);
  };
  on.mknod = [](fuse_req_t request, fuse_ino_t directory, const char* name, mode_t mode,
                dev_t device) {
    TheClient().Make(
        Accepted(request), InoIn(directory), name,
        {mode, TheKernel().arguments<fuse_mknod_in>().umask, static_cast<uint32_t>(device)});
  };
  on.mkdir = [](fuse_req_t request, fuse_ino_t directory, const char* name, mode_t mode) {
    TheClient().Make(Accepted(request), InoIn(directory), name,
                     {S_IFDIR | mode, TheKernel().arguments<fuse_mkdir_in>().umask});
  };
  on.symlink = [](fuse_req_t request, const char* target, fuse_ino_t directory, const char* name) {
    TheClient().Make(Accepted(request), InoIn(directory), name,
                     {.mode = S_IFLNK | 0777, .target = target});
  };
  on.link = [](fuse_req_t request, fuse_ino_t ino, fuse_ino_t directory, const char* name) {
    TheClient().Link(Accepted(request), InoIn(ino), InoIn(directory), name);
  };
  on.unlink = [](fuse_req_t request, fuse_ino_t directory, const char* name) {
    TheClient().Unlink(Accepted(request), InoIn(directory), name);
  };
  on.rmdir = [](fuse_req_t request, fuse_ino_t directory, const char* name) {
    TheClient().RemoveDirectory(Accepted(request), InoIn(directory), name);
  };
  on.rename = [](fuse_req_t request, fuse_ino_t directory, const char* name,
                 fuse_ino_t to_directory, const char* to_name, unsigned flags) {
    TheClient().Rename(Accepted(request), InoIn(directory), name, InoIn(to_directory), to_name,
                       flags);
  };
  on.opendir = [](fuse_req_t request, fuse_ino_t ino, fuse_file_info*) {
    TheClient().OpenDirectory(Accepted(request), InoIn(ino));
  };
  on.readdir = on.readdirplus = [](fuse_req_t request, fuse_ino_t, size_t bytes, off_t offset,
                                   fuse_file_info* file) {
    const bool plus = TheKernel().header().opcode == FUSE_READDIRPLUS;
    const size_t least = (plus ? FUSE_NAME_OFFSET_DIRENTPLUS : FUSE_NAME_OFFSET) + 1;
    TheClient().ReadDirectory(TheKernel().Accept(request, bytes), HandleIn(file), offset,
                              bytes / FUSE_DIRENT_ALIGN(least), plus);
  };
}

void OnSetAttributes(fuse_req_t request, fuse_ino_t ino, struct stat* to, int which,
                     fuse_file_info* file) {
  const auto sets = [which](int field) { return (which & field) != 0; };
  const Timestamp now = TheKernel().now();
  item::SetAttributes change{.ino = InoIn(ino)};
  if (sets(FUSE_SET_ATTR_MODE)) change.mode = to->st_mode & 07777;
  if (sets(FUSE_SET_ATTR_UID)) change.uid = to->st_uid;
  if (sets(FUSE_SET_ATTR_GID)) change.gid = to->st_gid;
  if (sets(FUSE_SET_ATTR_SIZE)) change.size = to->st_size;
  if (sets(FUSE_SET_ATTR_ATIME))
    change.atime = sets(FUSE_SET_ATTR_ATIME_NOW) ? now : ToTimestamp(to->st_atim);
  if (sets(FUSE_SET_ATTR_MTIME))
    change.mtime = sets(FUSE_SET_ATTR_MTIME_NOW) ? now : ToTimestamp(to->st_mtim);
  constexpr uint32_t kKillSuid = 1 << 11;  // FATTR_KILL_SUIDGID, which libfuse does not pass on
  TheClient().SetAttributes(
      Accepted(request), change,
      {.handle = file != nullptr ? std::optional(HandleIn(file)) : std::nullopt,
       .kill_suid = (TheKernel().arguments<fuse_setattr_in>().valid & kKillSuid) != 0,
       .touches = sets(FUSE_SET_ATTR_ATIME_NOW) && sets(FUSE_SET_ATTR_MTIME_NOW)});
}

void AddAttributes(fuse_lowlevel_ops& on) {
  on.getattr = [](fuse_req_t request, fuse_ino_t ino, fuse_file_info* file) {
    TheClient().GetAttributes(Accepted(request), InoIn(ino), file != nullptr);
  };
  on.setattr = OnSetAttributes;
  on.readlink = [](fuse_req_t request, fuse_ino_t ino) {
    TheClient().ReadLink(Accepted(request), InoIn(ino));
  };
  on.getxattr = [](fuse_req_t request, fuse_ino_t ino, const char* name, size_t size) {
    TheClient().GetXattr(Accepted(request), InoIn(ino), name, size);
    TheKernel().handle_guard().OnXattrRead(TheKernel().header().pid, name);
  };
  on.listxattr = [](fuse_req_t request, fuse_ino_t ino, size_t size) {
    TheClient().ListXattrs(Accepted(request), InoIn(ino), size);
  };
  on.setxattr = [](fuse_req_t request, fuse_ino_t ino, const char* name, const char* value,
                   size_t size, int flags) {
    TheClient().SetXattr(Accepted(request), InoIn(ino), name, {value, size}, flags);
  };
  on.removexattr = [](fuse_req_t request, fuse_ino_t ino, const char* name) {
    TheClient().RemoveXattr(Accepted(request), InoIn(ino), name);
  };
  on.statfs = [](fuse_req_t request, fuse_ino_t) { TheClient().GetSpace(Accepted(request)); };
}

void OnWrite(fuse_req_t request, fuse_ino_t /*ino*/, const char* bytes, size_t size, off_t offset,
             fuse_file_info* file) {
  // libfuse does not pass all of these on.
  const uint32_t flags = TheKernel().arguments<fuse_write_in>().write_flags;
  const bool mapped = (flags & FUSE_WRITE_CACHE) != 0;
  TheClient().Write(Accepted(request), HandleIn(file), offset, {bytes, size},
                    {.append = !mapped && (file->flags & O_APPEND) != 0,
                     .sync = !mapped && (file->flags & O_DSYNC) != 0,
                     .kill_suid = (flags & FUSE_WRITE_KILL_PRIV) != 0,
                     .mapped = mapped,
                     .direct = !mapped && (file->flags & O_DIRECT) != 0});
}

void AddFiles(fuse_lowlevel_ops& on) {
  on.create = [](fuse_req_t request, fuse_ino_t directory, const char* name, mode_t mode,
                 fuse_file_info* file) {
    TheClient().Create(Accepted(request), InoIn(directory), name[0] == '/' ? "" : name,
                       {mode, TheKernel().arguments<fuse_create_in>().umask}, file->flags);
  };
  on.open = [](fuse_req_t request, fuse_ino_t ino, fuse_file_info* file) {
    TheClient().Open(Accepted(request), InoIn(ino), file->flags);
  };
  on.read = [](fuse_req_t request, fuse_ino_t, size_t size, off_t offset, fuse_file_info* file) {
    TheClient().Read(Accepted(request), HandleIn(file), offset, size);
  };
  on.write = OnWrite;
  on.fallocate = [](fuse_req_t request, fuse_ino_t, int mode, off_t offset, off_t length,
                    fuse_file_info* file) {
    TheClient().Allocate(Accepted(request), HandleIn(file), mode, offset, length);
  };
  on.lseek = [](fuse_req_t request, fuse_ino_t, off_t offset, int whence, fuse_file_info* file) {
    TheClient().Seek(Accepted(request), HandleIn(file), offset, whence == SEEK_HOLE);
  };
  on.fsync = on.fsyncdir = [](fuse_req_t request, fuse_ino_t, int, fuse_file_info* file) {
    TheClient().Sync(Accepted(request), HandleIn(file));
  };
  on.flush = [](fuse_req_t request, fuse_ino_t, fuse_file_info* file) {
    TheClient().Flush(Accepted(request), HandleIn(file), file->lock_owner);
  };
  on.release = on.releasedir = [](fuse_req_t request, fuse_ino_t, fuse_file_info* file) {
    TheClient().Release(Accepted(request), HandleIn(file));
  };
}

FileLock ToFileLock(const fuse_file_info& file, const struct flock& range) {
  const auto first = static_cast<uint64_t>(range.l_start);
  return {.owner = file.lock_owner,
          .pid = static_cast<uint32_t>(range.l_pid),
          .exclusive = range.l_type == F_WRLCK,
          .first = first,
          .last = range.l_len == 0 ? kMaxFileBytes : first + range.l_len - 1};
}

Client::Locking ToLocking(bool unlock, bool wait) {
  return unlock ? Client::Locking::kUnlock : wait ? Client::Locking::kWait : Client::Locking::kTry;
}

void AddFileLocks(fuse_lowlevel_ops& on) {
  on.getlk = [](fuse_req_t request, fuse_ino_t, fuse_file_info* file, struct flock* range) {
    TheClient().GetFileLock(Accepted(request), HandleIn(file), ToFileLock(*file, *range));
  };
  on.setlk = [](fuse_req_t request, fuse_ino_t, fuse_file_info* file, struct flock* range,
                int wait) {
    TheClient().SetFileLock(Accepted(request), HandleIn(file), ToFileLock(*file, *range),
                            ToLocking(range->l_type == F_UNLCK, wait != 0));
  };
  on.flock = [](fuse_req_t request, fuse_ino_t, fuse_file_info* file, int how) {
    const FileLock lock{
        .owner = file->lock_owner, .flock = true, .exclusive = (how & LOCK_EX) != 0};
    TheClient().SetFileLock(Accepted(request), HandleIn(file), lock,
                            ToLocking((how & LOCK_UN) != 0, (how & LOCK_NB) == 0));
  };
}

}  // namespace

fuse_lowlevel_ops FuseOperations() {
  fuse_lowlevel_ops on = {};
  AddNames(on);
  AddAttributes(on);
  AddFiles(on);
  AddFileLocks(on);
  return on;
}

}  // namespace cairn::mount
