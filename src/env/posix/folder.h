// Folder: an open folder that takes new entries from a source that is not trusted. Each call names one
// entry of this folder, and follows no symbolic link. So nothing is written outside of it.
#pragma once

#include <absl/functional/function_ref.h>

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "src/base/status.h"
#include "src/env/posix/descriptor.h"

namespace cairn::env::posix {

// An entry gets these as far as this process and the file system allow. Without them, it is private.
struct FileTraits {
  uint32_t mode = 0;
  uint32_t uid = 0;
  uint32_t gid = 0;
  int64_t modified_ns = 0;
  std::map<std::string, std::string> xattrs = {};
};

// InvalidArgument: no entry can have the name. AlreadyExists: another entry is in the way.
class Folder {
 public:
  using WriteAt = absl::FunctionRef<Status(uint64_t offset, std::string_view bytes)>;

  static Result<Folder> Open(const std::string& path);

  // Makes it if it is missing.
  Result<Folder> Enter(const std::string& name) const;
  // The file gets its name once it is whole. With `replace`, it takes the place of a regular file,
  // and without traits also its mode and owner.
  Status AddFile(const std::string& name, uint64_t size, const std::optional<FileTraits>& traits,
                 bool replace, absl::FunctionRef<Status(WriteAt)> fill) const;
  // With `replace`, it takes the place of a symbolic link.
  Status AddLink(const std::string& name, const std::string& target, const FileTraits& traits,
                 bool replace) const;
  // Only changes a folder that Enter has made. Call it once that is filled.
  Status Finish(const FileTraits& traits) const;

 private:
  Folder(Descriptor fd, std::string path, bool is_new)
      : fd_(std::move(fd)), path_(std::move(path)), is_new_(is_new) {}

  std::string PathOf(const std::string& name) const;
  // The traits of the entry of this type that would be replaced.
  Result<std::optional<FileTraits>> MakeWay(const std::string& name, uint32_t type,
                                            bool replace) const;
  Status Publish(const std::string& draft, const std::string& name, bool replace) const;

  Descriptor fd_;
  std::string path_;  // for messages
  bool is_new_;
};

// The effective user of this process, its group, and its further groups.
struct OwnIds {
  uint32_t uid = 0;
  uint32_t gid = 0;
  std::vector<uint32_t> groups = {};
};
OwnIds ReadOwnIds();

}  // namespace cairn::env::posix
