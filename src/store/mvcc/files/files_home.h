// FilesHome: knows which set of sorted files in a member's folder is in use, and replaces it by
// another in one step. See docs/reference/formats/disk.md, "Which set of files is in use".
//
// It has one owner. Its calls block on the disk.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <utility>

#include "src/base/status.h"
#include "src/env/file.h"
#include "src/raft/types.h"

namespace cairn::mvcc {

class FilesHome {
 public:
  // Creates the folder if it is missing, and makes what it finds there durable. DataLoss when
  // `current` is damaged or names a missing folder. `files` outlives the result.
  static Result<FilesHome> Open(env::FileSystem& files, std::string folder);
  // For use after Open returned DataLoss, when nobody knows which set was in use. The member then
  // uses a new set, which does not exist yet and is marked as damaged. Existing sets stay.
  static Result<FilesHome> OpenUnknown(env::FileSystem& files, std::string folder,
                                       std::string_view why);

  // The set in use. For a new member it is empty or missing.
  std::string current() const { return Path(number_); }
  // The folder in which a new set is assembled. An earlier run may have left files there.
  std::string incoming() const { return Path(number_ + 1); }
  // Set between Switch and Confirm. The set in use then came from another member and covers
  // everything up to this entry, which the log may not know yet.
  const std::optional<raft::EntryId>& installed() const { return installed_; }

  // Why the set in use is damaged, if this or an earlier run found it to be. Such a set must not be
  // used, unless a check refutes the reason.
  const std::optional<std::string>& damage() const { return damage_; }
  // Durable when it returns.
  Status MarkDamaged(std::string_view why);
  // RemoveOthers makes it durable.
  void ForgetDamage() { damage_.reset(); }
  // Puts an empty set in use. The log must still hold everything.
  Status StartOver();

  // Puts the incoming set in use. It must be durable, except for its folder's name. The old set
  // must be closed before. The next Open of a member uses the new one.
  Status Switch(raft::EntryId last);
  // The log now knows of the installed set.
  Status Confirm();
  // Removes every set except the one in use.
  Status RemoveOthers();
  // Removes only the sets that an earlier run assembled here or prepared for other members.
  Status RemoveIncoming();

 private:
  FilesHome(env::FileSystem& files, std::string folder)
      : files_(&files), folder_(std::move(folder)) {}
  std::string Path(uint64_t number) const { return folder_ + "/" + std::to_string(number); }
  Status Load();
  void LoadDamage();
  Status Write(uint64_t number, std::optional<raft::EntryId> installed);
  Status WriteDamage(uint64_t number, std::string_view why);

  env::FileSystem* files_;
  std::string folder_;
  uint64_t number_ = 1;
  std::optional<raft::EntryId> installed_;
  std::optional<std::string> damage_;
};

}  // namespace cairn::mvcc
