// BackupFile: a file that `etcdctl snapshot save` wrote, or the database of an etcd (member/snap/db).
// The latter has no hash at its end.
//
// Its calls block.
#pragma once

#include <cstdint>
#include <memory>
#include <string>
#include <string_view>
#include <utility>

#include "src/base/status.h"
#include "src/env/file.h"
#include "src/services/etcd/bolt/reader.h"

namespace cairn::etcd::restore {

class BackupFile {
 public:
  // Every error has one line, which names the file and says what to do.
  static Result<BackupFile> Open(env::FileSystem& files, const std::string& path, bool check_hash);
  // The same for a file that is open. `path` is only for messages.
  static Result<BackupFile> Read(std::unique_ptr<env::File> file, const std::string& path,
                                 bool check_hash);

  env::File& file() const { return *file_; }
  const bolt::Reader& database() const { return database_; }
  // Adds the file's name to damage that was found in database(), and what to do. Other errors stay.
  Status Explain(const Status& why) const { return Explain(path_, why); }

  // A hash (SHA-256) of `salt` and the whole database.
  Result<std::string> Hash(std::string_view salt) const;

 private:
  BackupFile(std::string path, std::unique_ptr<env::File> file, uint64_t bytes,
             bolt::Reader database)
      : path_(std::move(path)), file_(std::move(file)), bytes_(bytes), database_(database) {}
  static Status Explain(const std::string& path, const Status& why);
  Status CheckHash(uint64_t file_bytes) const;

  std::string path_;
  std::unique_ptr<env::File> file_;
  uint64_t bytes_;  // of the database
  bolt::Reader database_;
};

}  // namespace cairn::etcd::restore
