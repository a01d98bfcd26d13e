// LocalDatabase: a file of SQLite that moves into a volume. It loads the system's SQLite, which alone
// may play a journal, and libcairn-sqlite.so, so it uses the link file as the program will.
#pragma once

#include <cstdint>
#include <memory>
#include <string>
#include <utility>

#include "src/base/status.h"

struct sqlite3;

namespace cairn::volumes {

class LocalDatabase {
 public:
  using Connection = std::shared_ptr<sqlite3>;

  // `path` is absolute, and no symbolic link.
  explicit LocalDatabase(std::string path) : path_(std::move(path)) {}
  LocalDatabase(const LocalDatabase&) = delete;
  LocalDatabase& operator=(const LocalDatabase&) = delete;
  ~LocalDatabase();

  // For the library, which opens the new link in this process.
  static void UseClientFile(const std::string& path);

  // Shuts other programs out until this object ends, and plays the journal or the WAL into the file.
  // Do not open the file meanwhile: closing it would drop the lock.
  Status Lock();
  // Where the caller then writes the link file. It has the database's name, in a new folder.
  std::string new_link() const { return folder() + path_.substr(path_.rfind('/')); }
  // Fills an empty volume in one commit. Then reads the volume back, which must equal the file.
  // A volume with data is accepted only if an earlier import of this very file made its last commit.
  Status CopyAndCompare();
  // Puts the link file in the database's place, with its owner, mode and ACL. After a crash the
  // name has one of the two.
  Status Swap();
  // Whether another program has the locked file open. After Swap, its commits would be lost.
  bool IsInUse() const;
  std::string old_file() const { return path_ + ".imported"; }

 private:
  std::string folder() const { return path_ + "-cairn-import"; }
  // Names this file and the commit that copies it. It is durable before that commit is sent.
  std::string record_file() const { return path_ + "-cairn-commit"; }
  Result<std::string> RecordOf(const Connection& volume, int file_control) const;
  Status RecordNextCommit(const Connection& volume) const;
  Status CheckLastCommit(const Connection& volume) const;
  Status Compare(const Connection& volume);

  const std::string path_;
  Connection local_;     // once it is locked
  int descriptor_ = -1;  // belongs to `local_`
};

}  // namespace cairn::volumes
