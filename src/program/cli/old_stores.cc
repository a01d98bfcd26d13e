#include "src/program/cli/old_stores.h"

#include <algorithm>
#include <map>
#include <string>
#include <utility>

#include "src/cluster/member/groups/group_folders.h"
#include "src/convert/converter.h"
#include "src/replication/wal/segment_files.h"
#include "src/store/mvcc/files/files_home.h"

namespace cairn::cli {
namespace {

// Every start asks this, so it syncs nothing. A store that cannot be read must not stop the others.
bool ShowsOldSet(env::FileSystem& files, const std::string& store) {
  const auto names = files.List(store);
  return names.ok() && std::ranges::any_of(*names, [&](const std::string& name) {
           const Result<bool> is_old = convert::IsRocksDb(files, store + "/" + name);
           return is_old.ok() && *is_old;
         });
}

Result<std::map<GroupId, mvcc::FilesHome>> FindOldStores(env::FileSystem& files,
                                                         const datadir::OfflineFolder& folder,
                                                         bool marked) {
  auto folders = member::FindGroupFolders(files, GroupsFolder(folder));
  if (!folders.ok()) return folders.status();
  folders->groups.insert(kFirstGroup);
  std::map<GroupId, mvcc::FilesHome> old;
  for (const GroupId group : folders->groups) {
    const std::string store = StoreFolder(folder, group);
    if (!files.Exists(store + "/current") || (marked && !ShowsOldSet(files, store))) continue;
    auto home = mvcc::FilesHome::Open(files, store);
    if (home.status().code() == StatusCode::kDataLoss) continue;  // the start repairs it
    if (!home.ok()) return home.status();
    const Result<bool> is_old = convert::IsRocksDb(files, home->current());
    if (!is_old.ok()) return is_old.status();
    if (*is_old) old.emplace(group, *std::move(home));
  }
  return old;
}

// Sets are converted one after another, so each needs room only for itself.
Status CheckOldSet(const mvcc::FilesHome& home, bool only_copy) {
  // A set with a mark of damage is not converted. But the start reads it, to check the mark.
  const Status found = home.damage() ? convert::FindConverter().status()
                                     : convert::CheckConversion(home.current(), only_copy);
  const bool damaged = found.code() == StatusCode::kDataLoss;
  if (found.ok() || (damaged && !only_copy)) return OkStatus();
  const char* const advice = damaged ? "See `cairn verify`" : "Correct that";
  return {found.code(), found.message() + ". Nothing was changed. " + advice +
                            ", or go on with the program that this member had before"};
}

}  // namespace

Status CheckOldStores(env::FileSystem& files, const datadir::OfflineFolder& folder, bool alone) {
  const auto head = wal::ReadIdentity(files, LogFolder(folder));
  // Release 0.3 marks the log first, and goes on with the old files if it has no room.
  const bool marked = head.ok() && *head && (*head)->prefix.version == wal::kUpgradedVersion;
  const auto old = FindOldStores(files, folder, marked);
  if (!old.ok() && marked) return OkStatus();  // the start reports it
  if (!old.ok()) return old.status();
  if (old->empty()) return OkStatus();
  const auto lock = offline::LockFolder(files, folder);
  if (!lock.ok()) return lock.status();
  for (const auto& [group, home] : *old) {
    if (Status s = CheckOldSet(home, alone); !s.ok()) return s;
  }
  return OkStatus();
}

}  // namespace cairn::cli
