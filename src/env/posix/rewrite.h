// Changes files that several programs share, and that may belong to another user.
#pragma once

#include <memory>
#include <string>
#include <string_view>

#include "src/env/file.h"

namespace cairn::env::posix {

// It needs no file, and no right to write. Unavailable: another holds it, and `wait` is false. Where
// folders cannot be locked, as on NFS, everybody gets it.
Result<std::unique_ptr<FileLock>> LockFolder(const std::string& path, bool wait);

// Like ReplaceFile, for a plain file that exists. It keeps the owner, the group, the mode and the ACL,
// or else fails. It also fails if the owner has made the file read-only.
Status RewriteFile(const std::string& path, std::string_view contents);

}  // namespace cairn::env::posix
