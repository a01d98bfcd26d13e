#include "src/operations/stores/local_database.h"

#include <dlfcn.h>
#include <fcntl.h>
#include <linux/limits.h>
#include <linux/posix_acl.h>
#include <sqlite3.h>
#include <sys/stat.h>
#include <sys/xattr.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <csignal>
#include <cstdio>
#include <cstdlib>

#include "src/base/quoted.h"
#include "src/env/posix/descriptor.h"
#include "src/env/posix/error.h"
#include "src/env/posix/file.h"
#include "src/services/frontend/config/client_file.h"
#include "src/services/volumes/session/file_controls.h"
#include "src/services/volumes/session/link.h"

namespace cairn::volumes {
namespace {

void* SystemSqlite() {
  static void* const library = ::dlopen("libsqlite3.so.0", RTLD_NOW);
  return library;
}
#define CAIRN_SQLITE(name) \
  reinterpret_cast<decltype(&sqlite3_##name)>(::dlsym(SystemSqlite(), "sqlite3_" #name))

Status CannotImport(const std::string& why) { return {StatusCode::kFailedPrecondition, why}; }

Result<LocalDatabase::Connection> OpenAndRun(const std::string& path, const char* vfs,
                                             const char* sql) {
  sqlite3* raw = nullptr;
  int code = CAIRN_SQLITE(open_v2)(path.c_str(), &raw, SQLITE_OPEN_READWRITE, vfs);
  LocalDatabase::Connection connection(raw, CAIRN_SQLITE(close));
  if (code == SQLITE_OK) code = CAIRN_SQLITE(exec)(raw, sql, nullptr, nullptr, nullptr);
  if (code != SQLITE_OK) return CannotImport(Quoted(path) + ": " + CAIRN_SQLITE(errmsg)(raw));
  return connection;
}

Status LoadLibraries() {
  if (SystemSqlite() == nullptr) return CannotImport("install SQLite's library, libsqlite3.so.0");
  ::setenv("CAIRN_SQLITE_LOG", "1", /*replace=*/1);  // only there are the reasons of errors
  std::string library = "libcairn-sqlite.so";
  const std::string beside = env::ParentOf(env::posix::RealPath("/proc/self/exe")) + "/" + library;
  if (env::posix::PosixFileSystem().Exists(beside)) library = beside;
  const auto loader = OpenAndRun(":memory:", nullptr, "");
  if (!loader.ok()) return loader.status();
  CAIRN_SQLITE(enable_load_extension)(loader->get(), 1);
  if (CAIRN_SQLITE(load_extension)(loader->get(), library.c_str(), nullptr, nullptr) == SQLITE_OK)
    return OkStatus();
  return CannotImport("cannot load " + library + "; install it, or put it beside this program");
}

// An idle program holds no lock, but it would go on reading the old file. The kernel grants a lease
// only on a file that nobody else has open. Where it grants none, SQLite's lock must do.
bool IsOpenElsewhere(int fd) {
  ::fcntl(fd, F_SETSIG, SIGURG);  // an open during the lease would send SIGIO, which kills
  if (::fcntl(fd, F_SETLEASE, F_WRLCK) != 0) return errno == EAGAIN;
  ::fcntl(fd, F_SETLEASE, F_UNLCK);
  return false;
}

// SQLite does not tell its descriptor, and a second one would count as another program's.
int OwnDescriptorOf(const std::string& path) {
  const std::string folder = "/proc/self/fd/";
  const auto numbers = env::posix::PosixFileSystem().List(folder);
  if (!numbers.ok()) return -1;
  for (const std::string& number : *numbers) {
    if (env::posix::RealPath(folder + number) == path) return std::stoi(number);
  }
  return -1;
}

Status CheckNobodyUses(const std::string& path) {
  const env::posix::Descriptor file(::open(path.c_str(), O_RDWR | O_CLOEXEC));
  if (!file.is_open()) return env::posix::FileError("open", path, errno);
  if (!IsOpenElsewhere(file.get())) return OkStatus();
  return CannotImport("a program has " + Quoted(path) + " open; stop it first");
}

// The bytes of a connection's database, past SQLite's cache.
class RawDatabase {
 public:
  explicit RawDatabase(const LocalDatabase::Connection& connection) {
    CAIRN_SQLITE(file_control)(connection.get(), "main", SQLITE_FCNTL_FILE_POINTER, &file_);
  }
  int64_t size() const {
    sqlite3_int64 bytes = -1;
    file_->pMethods->xFileSize(file_, &bytes);
    return bytes;
  }
  bool Read(int64_t at, std::string& to) const {
    return file_->pMethods->xRead(file_, to.data(), static_cast<int>(to.size()), at) == SQLITE_OK;
  }

 private:
  sqlite3_file* file_ = nullptr;
};

int64_t NumberOf(const LocalDatabase::Connection& connection, const char* sql) {
  int64_t number = 0;
  const auto keep = [](void* to, int, char** values, char**) {
    *static_cast<int64_t*>(to) = std::atoll(values[0]);
    return 0;
  };
  CAIRN_SQLITE(exec)(connection.get(), sql, keep, &number, nullptr);
  return number;
}

constexpr char kAclAttribute[] = "system.posix_acl_access";

struct FileAccess {
  static Result<FileAccess> Of(const std::string& path) {
    struct stat file {};
    if (::stat(path.c_str(), &file) != 0) return env::posix::FileError("look at", path, errno);
    std::string bytes(XATTR_SIZE_MAX, '\0');
    const ssize_t size = ::getxattr(path.c_str(), kAclAttribute, bytes.data(), bytes.size());
    if (size < 0 && errno != ENODATA && errno != ENOTSUP)
      return env::posix::FileError("read the ACL of", path, errno);
    bytes.resize(std::max<ssize_t>(size, 0));
    return FileAccess{file.st_uid, file.st_gid, file.st_mode & 0666, std::move(bytes)};
  }

  // Only the users and groups that could write the database may read its password.
  FileAccess ForPassword() const {
    FileAccess secret{user, group, (mode & S_IWGRP) != 0 ? 0640U : 0600U, acl};
    // After a version of 4 bytes, each entry is `tag:u16 permissions:u16 id:u32`, low bytes first.
    for (size_t at = 4; at + 8 <= acl.size(); at += 8) {
      const bool writes = acl[at] != ACL_OTHER && (acl[at + 2] & ACL_WRITE) != 0;
      secret.acl[at + 2] = writes ? ACL_READ : 0;
    }
    return secret;
  }

  // False: errno says why not. The file also loses an ACL that it has inherited from its folder.
  bool GiveTo(int fd) const {
    if (::fchown(fd, user, group) != 0) return false;
    const bool has_acl =
        acl.empty() ? ::fremovexattr(fd, kAclAttribute) == 0 || errno == ENODATA || errno == ENOTSUP
                    : ::fsetxattr(fd, kAclAttribute, acl.data(), acl.size(), 0) == 0;
    return has_acl && ::fchmod(fd, mode) == 0;
  }

  uid_t user = 0;
  gid_t group = 0;
  mode_t mode = 0;
  std::string acl;  // as the kernel gives it; empty: there is none
};

}  // namespace

void LocalDatabase::UseClientFile(const std::string& path) {
  ::setenv(config::kClientFileVariable, path.c_str(), /*replace=*/1);
}

LocalDatabase::~LocalDatabase() {
  env::posix::PosixFileSystem files;
  if (local_ != nullptr) static_cast<void>(env::RemoveTree(files, folder()));
}

Status LocalDatabase::Lock() {
  if (Status s = LoadLibraries(); !s.ok()) return s;
  if (Status s = CheckNobodyUses(path_); !s.ok()) return s;
  // The same file has both names after a crash within Swap.
  struct stat ours {
  }, old{};
  if (::lstat(old_file().c_str(), &old) == 0 &&
      (::stat(path_.c_str(), &ours) != 0 || ours.st_ino != old.st_ino))
    return CannotImport(Quoted(old_file()) + " exists; move it away first");
  auto local = OpenAndRun(
      path_, "unix",
      "pragma locking_mode=exclusive; begin exclusive; commit; pragma wal_checkpoint(truncate)");
  if (!local.ok()) return local.status();
  local_ = *std::move(local);
  descriptor_ = OwnDescriptorOf(path_);
  env::posix::PosixFileSystem files;
  if (Status s = env::RemoveTree(files, folder()); !s.ok()) return s;
  return files.CreateDirectories(folder());
}

Status LocalDatabase::CopyAndCompare() {
  // The commit of an import that was killed keeps the volume's lock for a while.
  const auto volume = OpenAndRun(new_link(), "cairn", "pragma busy_timeout=60000");
  if (!volume.ok()) return volume.status();
  sqlite3_backup* const copy =
      CAIRN_SQLITE(backup_init)(volume->get(), "main", local_.get(), "main");
  // The first step only takes the lock, so a volume that is empty now is so at the commit.
  int code = copy != nullptr ? CAIRN_SQLITE(backup_step)(copy, 0) : SQLITE_NOMEM;
  const bool fills = code == SQLITE_OK && RawDatabase(*volume).size() == 0;
  Status recorded = fills ? RecordNextCommit(*volume) : OkStatus();
  if (fills && recorded.ok()) code = CAIRN_SQLITE(backup_step)(copy, -1);
  CAIRN_SQLITE(backup_finish)(copy);
  if (!recorded.ok()) return recorded;
  if (code != SQLITE_OK && code != SQLITE_DONE)
    return CannotImport(std::string("cannot write the volume: ") + CAIRN_SQLITE(errstr)(code));
  // While the first connection is open, this one gets no cache of it.
  const auto reader = OpenAndRun(new_link(), "cairn", "begin; pragma schema_version");
  if (Status s = reader.ok() ? CheckLastCommit(*reader) : reader.status(); !s.ok()) return s;
  return Compare(*reader);
}

// With the inode and the path, a copy of the whole folder does not pass for this file.
Result<std::string> LocalDatabase::RecordOf(const Connection& volume, int file_control) const {
  uint64_t commit = 0;
  if (CAIRN_SQLITE(file_control)(volume.get(), "main", file_control, &commit) != SQLITE_OK)
    return CannotImport("libcairn-sqlite.so is older than this program; upgrade it");
  struct stat file {};
  if (::stat(path_.c_str(), &file) != 0) return env::posix::FileError("look at", path_, errno);
  return std::to_string(commit) + " " + std::to_string(file.st_ino) + " " + path_ + "\n";
}

Status LocalDatabase::RecordNextCommit(const Connection& volume) const {
  const Result<std::string> record = RecordOf(volume, kReserveCommitId);
  if (!record.ok()) return record.status();
  env::posix::PosixFileSystem files;
  // Only a new file is sure to be no symbolic link. If the old one stays, Open reports that.
  static_cast<void>(files.Remove(record_file()));
  const auto file = files.Open(record_file(), env::OpenMode::kCreateNew);
  Status status = file.ok() ? (*file)->WriteAt(0, *record) : file.status();
  if (status.ok()) status = (*file)->Sync();
  return status.ok() ? files.SyncDirectory(env::ParentOf(path_)) : status;
}

// Equal bytes prove nothing: two databases may be copies of each other, or both new.
Status LocalDatabase::CheckLastCommit(const Connection& volume) const {
  const Result<std::string> wanted = RecordOf(volume, kGetCommitId);
  if (!wanted.ok()) return wanted.status();
  env::posix::PosixFileSystem files;
  const Result<std::string> found = env::ReadWholeFile(files, record_file());
  if (!found.ok() && found.status().code() != StatusCode::kNotFound) return found.status();
  if (found.ok() && *found == *wanted) return OkStatus();
  return CannotImport(
      "the volume holds another database; choose a new one with `cairn volume import FILE NAME`");
}

Status LocalDatabase::Compare(const Connection& volume) {
  constexpr int64_t kHeaderBytes = 100;  // with counters that a copy changes
  constexpr int64_t kStepBytes = 64 << 10;
  const RawDatabase here(local_), there(volume);
  const int64_t size = NumberOf(local_, "pragma page_count") * NumberOf(local_, "pragma page_size");
  bool equal = size > 0 && there.size() == size;
  for (const char* field : {"pragma user_version", "pragma application_id"})
    equal = equal && NumberOf(local_, field) == NumberOf(volume, field);
  for (int64_t at = kHeaderBytes; equal && at < size; at += kStepBytes) {
    std::string ours(std::min(kStepBytes, size - at), '\0'), theirs = ours;
    if (!here.Read(at, ours)) return CannotImport("cannot read " + Quoted(path_));
    if (!there.Read(at, theirs)) return CannotImport("cannot read the volume back");
    equal = ours == theirs;
  }
  if (equal) return OkStatus();
  return CannotImport(
      "the database has changed since it was copied; choose a new volume with `cairn volume import "
      "FILE NAME`");
}

bool LocalDatabase::IsInUse() const { return IsOpenElsewhere(descriptor_); }

Status LocalDatabase::Swap() {
  if (IsInUse())
    return CannotImport("a program has opened " + Quoted(path_) + " meanwhile; stop it first");
  // We may be root in another user's folder, so no symbolic link may lead us elsewhere.
  constexpr int kFlags = O_RDONLY | O_NOFOLLOW | O_NONBLOCK | O_CLOEXEC;
  const env::posix::Descriptor staged(::open(folder().c_str(), kFlags | O_DIRECTORY));
  if (!staged.is_open()) return env::posix::FileError("open", folder(), errno);
  env::posix::PosixFileSystem files;
  const Result<FileAccess> old = FileAccess::Of(path_);
  if (!old.ok()) return old.status();
  if (Status s = files.Exists(old_file()) ? OkStatus() : files.Link(path_, old_file()); !s.ok())
    return s;
  // They are spent. But SQLite would play one that a crash brings back over the link file.
  for (const char* journal : {"-journal", "-wal", "-shm"}) {
    if (Status s = env::RemoveTree(files, path_ + journal); !s.ok()) return s;
  }
  const std::pair<std::string, FileAccess> moves[] = {
      {OwnPasswordFile(""), old->ForPassword()}, {"", *old}, {MarkerOf(""), *old}};
  for (const auto& [suffix, access] : moves) {
    const std::string to = path_ + suffix, name = to.substr(to.rfind('/') + 1);
    if (Status s = files.SyncDirectory(env::ParentOf(path_)); !s.ok()) return s;
    const env::posix::Descriptor file(::openat(staged.get(), name.c_str(), kFlags));
    if (!file.is_open() && errno == ENOENT && !suffix.empty()) continue;
    if (!file.is_open() || !access.GiveTo(file.get()) || ::fsync(file.get()) != 0)
      return env::posix::FileError("give the database's owner and permissions to",
                                   new_link() + suffix, errno);
    if (::renameat(staged.get(), name.c_str(), AT_FDCWD, to.c_str()) != 0)
      return env::posix::FileError("replace", to, errno);
  }
  if (Status s = files.Remove(record_file()); !s.ok()) return s;
  return files.SyncDirectory(env::ParentOf(path_));
}

#undef CAIRN_SQLITE

}  // namespace cairn::volumes
