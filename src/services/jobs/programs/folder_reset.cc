#include "src/services/jobs/programs/folder_reset.h"

#include <sys/stat.h>
#include <sys/xattr.h>
#include <unistd.h>

#include <algorithm>
#include <vector>

#include "src/base/mutation.h"
#include "src/env/posix/file.h"
#include "src/services/jobs/programs/shipping.h"

namespace cairn::jobs {

FolderReset::FolderReset(const std::string& root) : complete_(Note(root)) {}

std::optional<FolderReset::Stamp> FolderReset::StampOf(const std::string& path) {
  struct stat file {};
  if (::lstat(path.c_str(), &file) != 0) return std::nullopt;
  // A file system may give the number of a removed link to the next one.
  std::string target(S_ISLNK(file.st_mode) ? file.st_size : 0, '\0');
  if (!target.empty() && ::readlink(path.c_str(), target.data(), target.size()) < 0)
    return std::nullopt;
  return Stamp{.device = file.st_dev,
               .inode = file.st_ino,
               .mode = file.st_mode,
               .group = file.st_gid,
               .blocks = file.st_blocks,
               .attribute_bytes = ::llistxattr(path.c_str(), nullptr, 0),
               .target = std::move(target)};
}

bool FolderReset::IsOwnFolder(const Stamp& stamp) const {
  return S_ISDIR(stamp.mode) && stamp.device == noted_.begin()->second.device;
}

bool FolderReset::Note(const std::string& path) {
  const std::optional<Stamp> stamp = StampOf(path);
  if (!stamp) return false;
  noted_[path] = *stamp;
  if (!IsOwnFolder(*stamp)) return true;
  const Result<std::vector<std::string>> names = env::posix::PosixFileSystem().List(path);
  return names.ok() && std::ranges::all_of(*names, [&](const std::string& name) {
           return Note(path + "/" + name);
         });
}

bool FolderReset::Run() const {
  // This comes first, because a program may have moved a mount point into a folder of its own.
  const auto is_unchanged = [](const auto& noted) { return StampOf(noted.first) == noted.second; };
  if (!complete_) return false;
  if (!MUTATION("jobs-changed-folder-reused") && !std::ranges::all_of(noted_, is_unchanged))
    return false;
  for (const auto& [folder, stamp] : noted_) {
    if (!IsOwnFolder(stamp)) continue;
    const Result<std::vector<std::string>> names = env::posix::PosixFileSystem().List(folder);
    if (!names.ok()) return false;
    for (const std::string& name : *names) {
      const std::string path = (folder + "/").append(name);
      if (!noted_.contains(path) && !RemoveProgramsFolder(path).ok()) return false;
    }
  }
  return true;
}

}  // namespace cairn::jobs
