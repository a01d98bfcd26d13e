// NeededKey: the master key that a backup needs, as the records of its store `files` tell. It skips
// what it cannot read.
#pragma once

#include <cstdint>
#include <map>
#include <string>
#include <string_view>
#include <vector>

#include "src/env/file.h"
#include "src/operations/backups/repository/repository.h"

namespace cairn::backup {

class NeededKey {
 public:
  static NeededKey Of(const Repository& repository, const Manifest& manifest);
  // For a file of `cairn backup`.
  static NeededKey Of(env::FileSystem& files, const std::string& path);
  // Takes the pieces of any store.
  void AddPiece(std::string_view piece);

  // 0: the backup needs none.
  uint64_t id() const { return id_; }
  // FailedPrecondition: when the backup was made, no key file had the key any more.
  Status CheckKept() const;
  // The error, if a part of a repository was skipped.
  const Status& skipped() const { return skipped_; }

 private:
  struct Holder {
    uint64_t session = 0;
    std::vector<uint64_t> masters;
  };
  void AddEntry(std::string_view key, std::string_view value);

  uint64_t id_ = 0;
  Status skipped_;
  std::map<std::string, Holder> holders_;  // by name
};

}  // namespace cairn::backup
