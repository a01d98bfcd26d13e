// FolderSharing: lets the accounts that share a folder use each other's files in it. PosixFileSystem
// makes files for their owner alone.
#pragma once

#include <cstdint>
#include <optional>
#include <string>

namespace cairn::env::posix {

class FolderSharing {
 public:
  // A folder is shared with its group if that may write, and the folder has the bit setgid. Root also
  // shares it with its owner. Nothing: neither holds, or the folder is missing.
  static std::optional<FolderSharing> Of(const std::string& folder);

  // For the file or folder `name` below it, and the folders between. It follows no link. Failures are ignored, because
  // another account may own them, and some file systems have no owners.
  void Apply(const std::string& name) const;

 private:
  std::string folder_;
  std::optional<uint32_t> user_, group_;
};

}  // namespace cairn::env::posix
