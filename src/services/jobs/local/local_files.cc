#include "src/services/jobs/local/local_files.h"

#include <fcntl.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <unistd.h>

#include <array>
#include <cerrno>
#include <cstdio>
#include <cstdlib>
#include <filesystem>

#include "src/base/checksum.h"
#include "src/base/log.h"
#include "src/base/quoted.h"
#include "src/env/posix/error.h"
#include "src/env/posix/file.h"
#include "src/services/jobs/local/local_tree.h"
#include "src/services/jobs/programs/shipping.h"
#include "src/services/jobs/spec/glob.h"

namespace cairn::jobs {
namespace {

using env::posix::Descriptor;
using env::posix::FileError;
using env::posix::PosixFileSystem;

Status CheckReadable(const std::string& path) {
  struct stat file {};
  if (::stat(path.c_str(), &file) != 0 || ::access(path.c_str(), R_OK) != 0)
    return FileError("cannot read the input", Quoted(path), errno);
  if (S_ISREG(file.st_mode)) return OkStatus();
  return {
      StatusCode::kInvalidArgument,
      "the input " + Quoted(path) +
          " is a pipe or a device, which a task cannot read twice; give it an -input of its own"};
}

// With a number for the machine, because a lock on a shared disk may be invisible to other machines.
// Its name could make the programs' TMPDIR too long for a socket.
std::string JobFolderPrefix() {
  std::array<char, 65> machine{};
  ::gethostname(machine.data(), machine.size() - 1);
  return ".cairn-job-" + std::to_string(Checksum(machine.data()) % 100'000'000) + "-unfinished-";
}

// Not open if the folder is another user's, or was removed while this waited for the lock.
Descriptor LockJobFolder(const std::string& path, bool wait) {
  Descriptor folder(::open(path.c_str(), O_RDONLY | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC));
  if (!folder.is_open()) return folder;
  // On a file system without locks, jobs still run, but nobody clears up after them.
  const bool locked = ::flock(folder.get(), LOCK_EX | (wait ? 0 : LOCK_NB)) == 0;
  struct stat now {};
  if (::lstat(path.c_str(), &now) != 0 || (!wait && (!locked || now.st_uid != ::geteuid())))
    folder.Close();
  return folder;
}

void RemoveJobFolder(const std::string& path) {
  if (const Status removed = RemoveProgramsFolder(path); !removed.ok())
    log::Warn("cannot remove a temporary folder", {{"error", removed}});
}

bool IsTaken(const std::string& path) {
  struct stat file {};
  return ::lstat(path.c_str(), &file) == 0;
}

}  // namespace

Result<std::vector<InputFile>> FindLocalInputs(const Spec& spec) {
  LocalTree tree;
  auto found = FindInputs(spec, tree);
  if (!found.ok()) return found.status();
  std::vector<InputFile> files;
  files.reserve(found->size());
  for (FoundInput& input : *found) {
    if (Status s = CheckReadable(input.path); !s.ok()) return s;
    files.push_back({std::move(input.path), input.bytes});
  }
  for (const Shipped& item : spec.shipped) {
    if (::access(item.path.c_str(), R_OK) != 0)
      return FileError("cannot ship", Quoted(item.path), errno);
  }
  return files;
}

std::string AbsolutePath(const std::string& path) {
  std::error_code error;
  const std::filesystem::path absolute = std::filesystem::absolute(path, error);
  return env::NormalPath(error ? path : absolute.native());
}

std::string PlainPath(const std::string& path) {
  return env::NormalPath(std::filesystem::path(AbsolutePath(path)).lexically_normal().native());
}

Status OutputExists(const std::string& output) {
  return {StatusCode::kAlreadyExists,
          "the output " + Quoted(output) + " exists; remove it, or choose another -output"};
}

Result<std::unique_ptr<JobFolder>> JobFolder::Make(const std::string& parent) {
  const std::string prefix = JobFolderPrefix();
  const std::string place = AbsolutePath(parent) + "/";
  if (const auto names = PosixFileSystem().List(parent); names.ok()) {
    for (const std::string& name : *names) {
      if (!name.starts_with(prefix)) continue;
      const Descriptor lock = LockJobFolder(place + name, /*wait=*/false);
      if (lock.is_open()) RemoveJobFolder(place + name);
    }
  }
  // Another job may take the new folder for a leftover before it is locked.
  for (int tries = 0; tries < 100; ++tries) {
    std::string path = place + prefix + "XXXXXX";
    if (::mkdtemp(path.data()) == nullptr) break;
    Descriptor lock = LockJobFolder(path, /*wait=*/true);
    if (lock.is_open())
      return std::unique_ptr<JobFolder>(new JobFolder(std::move(path), std::move(lock)));
    if (errno != ENOENT) break;
  }
  const int error = errno;
  return FileError("cannot make a folder in", Quoted(parent), error);
}

JobFolder::~JobFolder() { RemoveJobFolder(path_); }

Result<OutputFolder> OutputFolder::Begin(const std::string& output) {
  if (IsTaken(output)) return OutputExists(output);
  OutputFolder result;
  result.output_ = env::NormalPath(output);
  std::string parent = env::ParentOf(result.output_);
  for (; !IsTaken(parent) && parent != env::ParentOf(parent); parent = env::ParentOf(parent))
    result.missing_parents_.insert(result.missing_parents_.begin(), parent);
  auto folder = JobFolder::Make(parent);
  if (!folder.ok()) return folder.status();
  result.folder_ = *std::move(folder);
  const std::string path = result.PathOf("");
  struct stat made {};
  if (::mkdir(path.c_str(), 0777) != 0 || ::stat(path.c_str(), &made) != 0)
    return FileError("make the folder", path, errno);
  result.file_mode_ = made.st_mode & 0666;
  return result;
}

Status OutputFolder::Seal(const std::string& name) const {
  const std::string path = PathOf(name);
  const Descriptor file(::open(path.c_str(), O_WRONLY | O_CREAT | O_CLOEXEC, 0666));
  if (!file.is_open()) return FileError("open", path, errno);
  ::fchmod(file.get(), file_mode_);  // some file systems have no modes
  return ::fsync(file.get()) == 0 ? OkStatus() : FileError("sync", path, errno);
}

Status OutputFolder::Adopt(const std::string& path, const std::string& name) const {
  const std::string folder = env::ParentOf(PathOf(name));
  std::error_code error;
  std::filesystem::create_directory(folder, error);
  if (!error) std::filesystem::copy_file(path, PathOf(name), error);
  if (error) return FileError("write", PathOf(name), error.value());
  ::unlink(path.c_str());
  if (Status s = Seal(name); !s.ok()) return s;
  return PosixFileSystem().SyncDirectory(folder);
}

Status OutputFolder::Publish() {
  PosixFileSystem disk;
  const std::string path = folder_->path() + "/output";
  if (Status s = Seal("_SUCCESS"); !s.ok()) return s;
  if (Status s = disk.SyncDirectory(path); !s.ok()) return s;
  for (const std::string& parent : missing_parents_) {
    if (::mkdir(parent.c_str(), 0777) != 0 && errno != EEXIST)
      return FileError("make the folder", parent, errno);
    if (Status s = disk.SyncDirectory(env::ParentOf(parent)); !s.ok()) return s;
  }
  if (::renameat2(AT_FDCWD, path.c_str(), AT_FDCWD, output_.c_str(), RENAME_NOREPLACE) != 0) {
    if (IsTaken(output_)) return OutputExists(output_);
    // NFS lacks that flag. A plain rename replaces at most an empty folder.
    if (Status s = disk.Rename(path, output_); !s.ok()) return s;
  }
  return disk.SyncDirectory(env::ParentOf(output_));
}

}  // namespace cairn::jobs
