#include "src/services/jobs/programs/shipping.h"

#include <dirent.h>
#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

#include <array>
#include <cerrno>
#include <cstdio>
#include <cstdlib>
#include <filesystem>
#include <memory>
#include <utility>

#include "src/base/quoted.h"
#include "src/env/posix/error.h"
#include "src/env/posix/file.h"
#include "src/services/jobs/programs/piped_child.h"

namespace cairn::jobs {
namespace {

namespace fs = std::filesystem;
using env::posix::FileError;

constexpr size_t kMaxFolderDepth = 32;  // also ends a loop of links
constexpr auto kShippedMode = static_cast<fs::perms>(0555);

// Follows links, because their targets would be missing on another machine.
Status CopyShipped(const fs::path& from, const fs::path& to, const fs::path& staging, size_t depth,
                   const Progress& progress) {
  if (progress.cancelled()) return {StatusCode::kCancelled, "cancelled"};
  std::error_code error;
  const fs::file_status kind = fs::status(from, error);
  if (error) return FileError("read", from.native(), error.value());
  if (fs::is_regular_file(kind)) {
    if (fs::copy_file(from, to, error)) fs::permissions(to, kShippedMode, error);
    return error ? FileError("copy " + from.native() + " to", to.native(), error.value())
                 : OkStatus();
  }
  if (!fs::is_directory(kind) || depth == kMaxFolderDepth || fs::equivalent(from, staging, error)) {
    return {StatusCode::kInvalidArgument,
            Quoted(from.native()) + " is no ordinary file or folder, or it contains itself"};
  }
  fs::create_directory(to, error);
  if (error) return FileError("make the folder", to.native(), error.value());
  for (fs::directory_iterator entry(from, error), end; !error && entry != end;
       entry.increment(error)) {
    Status copied =
        CopyShipped(entry->path(), to / entry->path().filename(), staging, depth + 1, progress);
    if (!copied.ok()) return copied;
  }
  return error ? FileError("list", from.native(), error.value()) : OkStatus();
}

// Links are left alone: they may lead anywhere.
Status SetUnpackedModes(const fs::path& folder) {
  std::error_code error;
  fs::permissions(folder, fs::perms::owner_all, fs::perm_options::add, error);
  for (fs::recursive_directory_iterator entry(folder, error), end; !error && entry != end;
       entry.increment(error)) {
    const fs::file_status kind = entry->symlink_status(error);
    if (fs::is_regular_file(kind)) fs::permissions(entry->path(), kShippedMode, error);
    if (fs::is_directory(kind)) fs::permissions(entry->path(), static_cast<fs::perms>(0755), error);
    if (error) break;
  }
  return error ? FileError("set the permissions in", folder.native(), error.value()) : OkStatus();
}

Result<bool> IsZip(const std::string& path) {
  auto file = env::posix::PosixFileSystem().Open(path, env::OpenMode::kRead);
  if (!file.ok()) return file.status();
  std::array<char, 4> magic{};
  if (Status s = (*file)->ReadAt(0, magic).status(); !s.ok()) return s;
  const std::string_view begin(magic.data(), magic.size());
  return begin == "PK\3\4" || begin == "PK\5\6";
}

// Unpacks `folder`/archive into `folder`/contents.
Status RunUnpacker(const std::string& folder, const ProgramSetting& setting,
                   const Progress& progress) {
  const Result<bool> zip = IsZip(folder + "/archive");
  if (!zip.ok()) return zip.status();
  env::posix::ChildOptions options;
  options.argv = {"tar", "-x", "--no-same-owner", "-f", "../archive"};
  if (*zip) options.argv = {"unzip", "-q", "-o", "-P", "", "../archive"};
  // Both take options from other variables.
  std::string path = "/usr/bin:/bin";
  for (const std::string& variable : setting.environment) {
    if (variable.starts_with("PATH=")) path = variable.substr(5);
  }
  const auto program = env::posix::FindProgram(options.argv[0], path);
  if (!program) return {StatusCode::kFailedPrecondition, "install " + options.argv[0] + " first"};
  std::error_code ignored;
  options.program = fs::absolute(*program, ignored);
  options.environment = {"PATH=" + path, "LC_ALL=C.UTF-8"};
  options.folder = folder + "/contents";
  options.guardian = setting.guardian;
  // unzip has status 1 for warnings, such as backslashes in the names that Windows wrote.
  ChildRules rules{.subject = options.argv[0],
                   .highest_good_status = *zip ? 1 : 0,
                   .confinement = setting.confinement,
                   .folders = {folder, ""}};
  return RunPipedChild(std::move(options), std::move(rules), progress);
}

// `folder` is empty, and all that the unpacker's sandbox has.
Status UnpackIn(const std::string& folder, const std::string& source, const std::string& target,
                const ProgramSetting& setting, const Progress& progress) {
  const std::string archive = folder + "/archive";
  const std::string contents = folder + "/contents";
  std::error_code error;
  if (!fs::is_regular_file(source, error)) {
    return error
               ? FileError("read", source, error.value())
               : Status(StatusCode::kInvalidArgument, "it is no archive; use -files for a folder");
  }
  if (::linkat(AT_FDCWD, source.c_str(), AT_FDCWD, archive.c_str(), AT_SYMLINK_FOLLOW) != 0) {
    if (Status s = CopyShipped(source, archive, folder, 0, progress); !s.ok()) return s;
  }
  if (::mkdir(contents.c_str(), 0755) != 0) return FileError("make the folder", contents, errno);
  if (Status s = RunUnpacker(folder, setting, progress); !s.ok()) return s;
  if (!fs::is_directory(fs::symlink_status(contents, error)))
    return {StatusCode::kInvalidArgument, "the archive has replaced its own folder"};
  if (Status s = SetUnpackedModes(contents); !s.ok()) return s;
  return env::posix::PosixFileSystem().Rename(contents, target);
}

// Removes a tree of any depth with few descriptors: what is too deep moves to the top.
class TreeRemover {
 public:
  // Returns errno, or 0.
  int Remove(int parent, const char* name, size_t depth) {
    if (::unlinkat(parent, name, 0) == 0 || errno == ENOENT) return 0;
    if (errno != EISDIR) return errno;
    ::fchmodat(parent, name, 0700, 0);
    if (depth == kMaxFolderDepth) {
      for (;;) {
        const std::string lifted = "deep-" + std::to_string(++lifted_);
        if (::renameat(parent, name, top_, lifted.c_str()) == 0) return 0;
        if (errno != EEXIST && errno != ENOTEMPTY && errno != ENOTDIR) return errno;
      }
    }
    const int fd = ::openat(parent, name, O_RDONLY | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC);
    if (fd < 0) return errno;
    const std::unique_ptr<DIR, int (*)(DIR*)> folder(::fdopendir(fd), ::closedir);
    CHECK(folder != nullptr, "out of memory");
    if (depth == 0) top_ = fd;
    for (;;) {
      const uint64_t lifted_before = lifted_;
      while (const dirent* entry = ::readdir(folder.get())) {
        const std::string_view child = entry->d_name;
        if (child == "." || child == "..") continue;
        if (const int error = Remove(fd, entry->d_name, depth + 1)) return error;
      }
      if (depth > 0 || lifted_ == lifted_before) break;
      ::rewinddir(folder.get());
    }
    return ::unlinkat(parent, name, AT_REMOVEDIR) == 0 ? 0 : errno;
  }

 private:
  int top_ = -1;
  uint64_t lifted_ = 0;
};

}  // namespace

Status StageShipped(const Shipped& item, const std::string& source, const ProgramSetting& setting,
                    const Progress& progress) {
  const std::string target = setting.shipped + "/" + item.name;
  Status status;
  if (item.archive) {
    std::string folder = setting.shipped + "/.unpacking-XXXXXX";
    if (::mkdtemp(folder.data()) == nullptr) return FileError("make the folder", folder, errno);
    status = UnpackIn(folder, source, target, setting, progress);
    if (const Status removed = RemoveProgramsFolder(folder); status.ok()) status = removed;
  } else {
    status = CopyShipped(source, target, setting.shipped, 0, progress);
  }
  if (status.ok()) return status;
  (void)RemoveProgramsFolder(target);
  return {status.code(), (item.archive ? "cannot unpack " : "cannot ship ") + Quoted(item.path) +
                             ": " + status.message()};
}

Status RemoveProgramsFolder(const std::string& path) {
  const int error = TreeRemover().Remove(AT_FDCWD, path.c_str(), 0);
  return error == 0 ? OkStatus() : FileError("remove", path, error);
}

}  // namespace cairn::jobs
