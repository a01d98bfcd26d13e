// Directory: the data directory of a witness (docs/reference/formats/wire.md#witnesses). Nothing in
// it is precious. Whatever is missing or damaged, the other members can replace.
#pragma once

#include <memory>
#include <string>

#include "src/config/data_dir.h"

namespace cairn::witness {

class Directory {
 public:
  // Whether the witness has to ask the cluster who it is.
  static bool IsNew(env::FileSystem& files, const std::string& data_dir);
  // FailedPrecondition: a member with data lives there.
  static Status CheckHoldsNoData(env::FileSystem& files, const std::string& data_dir);
  // Locks the directory. A new witness needs `config.joined`. Errors as for config::DataDir::Open.
  static Result<Directory> Open(env::FileSystem& files, const config::Config& config);

  const config::Identity& identity() const { return identity_; }
  std::string log_folder() const { return folder_ + "/wal"; }
  // No later start may take part.
  Status MarkRemoved();

 private:
  Directory(env::FileSystem& files, const std::string& data_dir)
      : files_(&files), folder_(data_dir + "/witness") {}
  Result<config::Identity> Read() const;
  Status Save();
  Status Begin(const config::Config& config);
  Status Adopt(const config::Config& config);

  env::FileSystem* files_;
  std::string folder_;
  config::Identity identity_;
  std::unique_ptr<env::FileLock> lock_;
};

}  // namespace cairn::witness
