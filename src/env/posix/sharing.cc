#include "src/env/posix/sharing.h"

#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

#include <string_view>

#include "src/base/text.h"
#include "src/env/posix/descriptor.h"

namespace cairn::env::posix {

std::optional<FolderSharing> FolderSharing::Of(const std::string& folder) {
  struct stat info {};
  if (::stat(folder.c_str(), &info) != 0) return std::nullopt;
  FolderSharing sharing;
  sharing.folder_ = folder;
  if ((info.st_mode & S_ISGID) != 0 && (info.st_mode & S_IWGRP) != 0) sharing.group_ = info.st_gid;
  if (::geteuid() == 0 && info.st_uid != 0) sharing.user_ = info.st_uid;
  if (!sharing.group_ && !sharing.user_) return std::nullopt;
  return sharing;
}

// It sets each file's group itself, because the service may not set the bit setgid of a subfolder.
void FolderSharing::Apply(const std::string& name) const {
  Descriptor at(::open(folder_.c_str(), O_RDONLY | O_DIRECTORY | O_CLOEXEC));
  for (const std::string_view part : Split(name, '/')) {
    at = Descriptor(::openat(at.get(), std::string(part).c_str(),
                             O_RDONLY | O_NOFOLLOW | O_NONBLOCK | O_CLOEXEC));
    struct stat info {};
    if (::fstat(at.get(), &info) != 0) return;
    const bool is_folder = S_ISDIR(info.st_mode);
    // A file with another name may be outside the folder too.
    if (info.st_uid != ::geteuid() || (!is_folder && info.st_nlink != 1)) continue;
    const mode_t wanted = !group_ ? 0 : is_folder ? S_IRWXG : S_IRGRP | S_IWGRP;
    const uid_t user = user_.value_or(info.st_uid);
    const gid_t group = group_.value_or(info.st_gid);
    if ((user != info.st_uid || group != info.st_gid) && ::fchown(at.get(), user, group) != 0)
      continue;
    if ((info.st_mode & wanted) != wanted) (void)::fchmod(at.get(), (info.st_mode & 0777) | wanted);
  }
}

}  // namespace cairn::env::posix
