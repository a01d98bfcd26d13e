// IncomingFolder: the folder that a fetched snapshot is written to. Its calls block; a worker makes
// one at a time.
#pragma once

#include <cstdint>
#include <memory>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "src/env/file.h"
#include "src/replication/snapshot/snapshot.h"

namespace cairn::snapshot {

class IncomingFolder {
 public:
  IncomingFolder(env::FileSystem& files, std::string directory)
      : files_(files), directory_(std::move(directory)) {}

  // Returns how much of each file exists already, from an earlier attempt to fetch this very
  // snapshot. Removes what is left of another one. ResourceExhausted: there is no room for the
  // rest.
  Result<std::vector<uint64_t>> Open(const Manifest& manifest, std::string_view encoded);
  // Appends `bytes` to the file, which is synced when it is complete.
  Status Write(const FileInfo& info, uint64_t offset, std::string_view bytes);
  // All files are complete: syncs the folder, and the files that are not synced yet.
  Status Complete(const Manifest& manifest, const std::vector<bool>& synced);

 private:
  std::string Path(std::string_view name) const { return directory_ + "/" + std::string(name); }
  Result<uint64_t> SizeOf(const std::string& name) const;
  Status CheckRoom(const Manifest& manifest, uint64_t there) const;
  Status Use(const FileInfo& info);

  env::FileSystem& files_;
  const std::string directory_;
  // The file that was used last.
  std::unique_ptr<env::File> file_;
  std::string name_;
};

// Removes all files of the folder, which may be missing.
Status ClearFolder(env::FileSystem& files, const std::string& directory);

}  // namespace cairn::snapshot
