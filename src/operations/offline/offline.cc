#include "src/operations/offline/offline.h"

#include <algorithm>
#include <utility>

#include "src/base/log.h"
#include "src/base/text.h"
#include "src/cluster/member/groups/group_folders.h"
#include "src/cluster/member/log_folder.h"
#include "src/cluster/member/repair/lost_log.h"
#include "src/cluster/member/repair/recheck.h"
#include "src/config/memory.h"
#include "src/replication/replica/command_tag.h"
#include "src/replication/wal/recovery.h"
#include "src/store/command/command.h"
#include "src/store/mvcc/files/files_home.h"
#include "src/store/mvcc/tables/table_files.h"

namespace cairn::offline {
namespace {

Status InspectStore(env::FileSystem& files, const OfflineFolder& folder, GroupId group,
                    GroupInspection* found) {
  const std::string store = StoreFolder(folder, group);
  if (!files.Exists(store + "/current")) {
    return {StatusCode::kDataLoss, "store damaged: there is none in " + store};
  }
  auto home = mvcc::FilesHome::Open(files, store);
  if (!home.ok()) return home.status();
  if (Status s = member::Recheck(files, folder.files, *home); !s.ok()) {
    return s.code() == StatusCode::kDataLoss ? Status(s.code(), "store damaged: " + s.message())
                                             : s;
  }
  auto opened = folder.files.open(files, home->current());
  if (!opened.ok()) return opened.status();
  if (Status s = (*opened)->Verify(); !s.ok()) return s;
  auto point = mvcc::ReadDurablePoint(**opened);
  if (!point.ok()) return point.status();
  found->point = *point ? **point : mvcc::DurablePoint{};
  found->store_bytes = (*opened)->SizeBytes();
  const LogIndex base = found->shape.base.index;
  if (found->log_readable && found->point->applied.index < base) {
    return {StatusCode::kDataLoss,
            "store damaged: it holds the state up to entry " + Text(found->point->applied) +
                ", the log begins after entry " + std::to_string(base.value)};
  }
  return OkStatus();
}

void InspectGroupLog(wal::RecoveredLog& log, GroupId id, GroupInspection* found) {
  found->log_readable = true;
  found->confs = std::move(log.confs[id]);
  const auto group = log.groups.find(id);
  if (group == log.groups.end()) return;
  found->hard_state = group->second.hard_state();
  found->shape = group->second.shape();
  for (const auto& [index, data] : group->second.lost()) found->lost.push_back(index);
  if (!found->lost.empty()) found->log = {StatusCode::kDataLoss, "log damaged: data of entries"};
}

// Finds out which named stores have a copy here.
Status InspectCatalog(env::FileSystem& files, const OfflineFolder& folder, Inspection* found) {
  const std::string groups = GroupsFolder(folder);
  bool whole = true;
  auto catalog = member::ReadCatalog(files, groups, &whole);
  const StatusCode code = catalog.status().code();
  if (!catalog.ok() && code != StatusCode::kNotFound && code != StatusCode::kDataLoss)
    return catalog.status();
  if (catalog.ok()) found->catalog = *std::move(catalog);
  if (!whole || code == StatusCode::kDataLoss)
    found->catalog_file = {StatusCode::kDataLoss, "it is damaged"};
  for (const auto& [group, store] : found->catalog.map.all()) {
    if (!store.HasCopyOn(found->identity.self)) continue;
    CopyInspection& copy = found->copies[group];
    copy.name = store.name;
    if (found->catalog.rejoining.contains(group)) copy.rejoin = "no leader has admitted it yet";
  }
  // Other folders up to the catalog's last group are the remains of deleted copies.
  const auto folders = member::FindGroupFolders(files, groups);
  if (!folders.ok()) return folders.status();
  for (const GroupId group : folders->groups) {
    if (group <= found->catalog.map.last_group() || !files.Exists(StoreFolder(folder, group)))
      continue;
    found->copies.try_emplace(group);
    found->catalog_file = {StatusCode::kDataLoss, "it does not name all stores in " + groups};
  }
  return OkStatus();
}

std::string DescribeCopies(const Inspection& i) {
  std::string out;
  if (!i.catalog_file.ok())
    out += "catalog of stores: DAMAGED\n       " + i.catalog_file.message() + "\n";
  for (const auto& [group, copy] : i.copies) {
    out += "store " +
           (copy.name.empty() ? "with the id " + std::to_string(group.value) : copy.name) + ": " +
           (copy.log.ok() && copy.store.ok() ? "whole" : "DAMAGED");
    if (copy.store.ok())
      out += ", up to entry " + std::to_string(copy.usable().value) + ", " +
             std::to_string(copy.store_bytes) + " bytes";
    out += "\n";
    for (const std::string& why :
         {copy.log.message(), copy.store.message(), copy.rejoin.value_or("")}) {
      if (!why.empty()) out += "       " + why + "\n";
    }
  }
  for (const auto& [group, store] : i.catalog.map.all()) {
    if (!i.copies.contains(group)) out += "store " + store.name + ": no copy on this member\n";
  }
  return out;
}

// An inspection must neither create a missing set nor convert an old one.
member::FilesKind FilesThatExist(member::FilesKind kind) {
  kind.open = [kind](env::FileSystem& files,
                     const std::string& folder) -> Result<std::unique_ptr<mvcc::SortedFiles>> {
    if (mvcc::tables::IsIn(files, folder)) return kind.open(files, folder);
    const std::string data = mvcc::DataFolder(folder);
    if (files.Exists(data + "/CURRENT")) return kind.open_to_read(files, folder);
    return Status(StatusCode::kDataLoss, "store damaged: there is no manifest in " + data);
  };
  return kind;
}

std::string WhatToDoAbout(const Status& why) {
  if (why.code() == StatusCode::kUnavailable) return "; stop the member that runs in it first";
  return std::string(datadir::AsWhom(why));
}

// Whether the log is outside the data directory, where a member locks it separately.
bool HasOwnLock(env::FileSystem& files, const OfflineFolder& folder) {
  return LogFolder(folder) != folder.data_dir + "/member/wal" && files.Exists(folder.wal_dir);
}

// Entries that members write on their own.
bool SaysOnlyWhoRuns(const raft::Entry& entry) {
  if (entry.type != raft::EntryType::kNormal) return entry.type == raft::EntryType::kNoOp;
  if (!replica::ReadTag(entry.data.view())) return false;
  const std::string_view command = replica::CommandOf(entry.data.view());
  if (command.empty()) return false;
  const auto kind = static_cast<command::Kind>(command.front());
  return kind == command::Kind::kMemberAttributes || kind == command::Kind::kMemberVersion ||
         kind == command::Kind::kClusterVersion;
}

}  // namespace

Result<FolderLock> LockFolder(env::FileSystem& files, const OfflineFolder& folder) {
  const std::string member = folder.data_dir + "/member";
  if (files.Exists(folder.data_dir + "/witness/identity")) {
    return Status(
        StatusCode::kNotFound,
        Quoted(folder.data_dir) +
            " belongs to a witness, which has no data and repairs itself; use a member with data");
  }
  // If the folder cannot be read, report that instead of claiming that it is empty.
  const Status listed = files.List(member).status();
  if (listed.code() == StatusCode::kNotFound ||
      (listed.ok() && !files.Exists(member + "/identity") &&
       !files.Exists(member + "/identity.copy"))) {
    return Status(StatusCode::kNotFound,
                  Quoted(folder.data_dir) +
                      " is not the data directory of a member: it has no file " +
                      Quoted("member/identity"));
  }
  if (!listed.ok()) {
    return Status(listed.code(), "cannot look into the data directory " + Quoted(folder.data_dir) +
                                     ": " + listed.message() + WhatToDoAbout(listed));
  }
  if (!folder.wal_dir.empty()) {
    if (Status s = member::CheckLogPlace(folder.data_dir, folder.wal_dir); !s.ok()) return s;
  }
  std::vector<std::string> paths = {member + "/LOCK"};
  if (HasOwnLock(files, folder)) paths.push_back(folder.wal_dir + "/LOCK");
  FolderLock locks;
  for (const std::string& path : paths) {
    auto lock = files.Lock(path);
    if (!lock.ok()) {
      return Status(lock.status().code(), "the data directory " + Quoted(folder.data_dir) +
                                              " cannot be locked: " + lock.status().message() +
                                              WhatToDoAbout(lock.status()));
    }
    locks.push_back(*std::move(lock));
  }
  return locks;
}

Status InspectLog(env::FileSystem& files, const OfflineFolder& folder, Inspection* found) {
  const std::string log_folder = LogFolder(folder);
  auto rejoin = member::FindRejoin(files, log_folder);
  if (!rejoin.ok()) return rejoin.status();
  found->rejoin = *std::move(rejoin);
  const auto contents = member::InspectLogFolder(files, log_folder);
  if (!contents.ok()) return contents.status();
  if (!contents->has_head) {
    const bool another = contents->has_others && !contents->has_log();
    found->log_may_be_elsewhere =
        !found->rejoin && (!contents->exists || contents->empty || another);
    found->log = {
        StatusCode::kDataLoss,
        "log damaged: there is none in " + log_folder +
            (found->log_may_be_elsewhere ? " (is --wal-dir right, and its disk mounted?)" : "")};
    return OkStatus();
  }
  auto log = wal::Recover(files, log_folder, /*without_data=*/true);
  // Only known damage counts as damage. A log that could not be opened may be intact.
  if (!log.ok() && log.status().code() != StatusCode::kDataLoss) return log.status();
  found->log = log.status();
  if (!log.ok()) return OkStatus();
  if (log->mends > 0) {
    found->log = {StatusCode::kDataLoss,
                  "log damaged: " + std::to_string(log->mends) +
                      " heads of segments or records; their copies are intact"};
  }
  InspectGroupLog(*log, folder.group, found);
  for (auto& [group, copy] : found->copies) InspectGroupLog(*log, group, &copy);
  return OkStatus();
}

bool IsUnused(env::FileSystem& files, const OfflineFolder& folder) {
  // Starts and elections leave a few each.
  constexpr uint64_t kMostEntries = 10'000;
  const auto lock = LockFolder(files, folder);
  if (!lock.ok()) return false;
  const std::string log_folder = LogFolder(folder);
  const auto log = wal::Recover(files, log_folder, /*without_data=*/true);
  if (!log.ok() || !log->groups.contains(folder.group)) return false;
  const auto& group = log->groups.at(folder.group);
  const raft::LogShape shape = group.shape();
  const auto confs = log->confs.find(folder.group);
  const bool changed = confs != log->confs.end() && !confs->second.empty();
  if (changed || shape.base.index.value > 0 || shape.last.value > kMostEntries) return false;
  bool unused = group.lost().empty();
  const auto visit = [&unused](const raft::Entry& entry) {
    unused = unused && SaysOnlyWhoRuns(entry);
    return unused;
  };
  const Status read =
      wal::VisitEntries(files, log_folder, *log, folder.group, LogIndex(1), shape.last, visit);
  return unused && read.ok();
}

OfflineFolder RealFolder(const std::string& data_dir, const std::string& wal_dir,
                         uint64_t memory_limit) {
  // Normalised as the server does it, because the files beside the log are found by its name.
  return {.data_dir = env::NormalPath(data_dir),
          .wal_dir = env::NormalPath(wal_dir),
          .files = FilesThatExist(member::RealFilesKind()),
          .memory = config::MemoryGiven(memory_limit, config::PhysicalMemoryBytes())};
}

std::string Text(raft::EntryId id) {
  return std::to_string(id.index.value) + " (term " + std::to_string(id.term.value) + ")";
}

raft::EntryId EntryAt(const raft::LogShape& log, LogIndex index) {
  Term term = log.base.term;
  for (const raft::TermRun& run : log.runs) {
    if (run.first <= index) term = run.term;
  }
  return {term, index};
}

bool Inspection::whole() const {
  return intact() && identity_files.ok() && catalog_file.ok() &&
         std::ranges::all_of(copies, [](const auto& copy) { return copy.second.intact(); });
}

LogIndex GroupInspection::usable() const {
  LogIndex usable = point && store.ok() ? point->applied.index : LogIndex();
  if (!log_readable || usable < shape.base.index) return usable;
  LogIndex end = std::max(usable, shape.last);
  for (const LogIndex index : lost) {
    if (index > usable) end = std::min(end, index.Prev());
  }
  return end;
}

Result<Inspection> Inspect(env::Env env, const OfflineFolder& folder) {
  env::FileSystem& files = env.files;
  Inspection found;
  auto identity = datadir::ReadIdentity(files, folder.data_dir);
  if (!identity.ok()) return identity.status();
  found.identity = std::move(identity->identity);
  found.identity_files = identity->damage;
  if (Status s = datadir::CheckWhoseLog(files, LogFolder(folder), &found.identity); !s.ok())
    return s;
  if (Status s = InspectCatalog(files, folder, &found); !s.ok()) return s;
  if (Status s = InspectLog(files, folder, &found); !s.ok()) return s;
  found.store = InspectStore(files, folder, folder.group, &found);
  if (!found.store.ok() && found.store.code() != StatusCode::kDataLoss) return found.store;
  for (auto& [group, copy] : found.copies) {
    if (!copy.log_readable) copy.log = found.log;
    // The member may have stopped before it made the files of a new copy.
    const bool begun = copy.shape.last > LogIndex() || !copy.log_readable ||
                       files.Exists(StoreFolder(folder, group));
    if (begun) copy.store = InspectStore(files, folder, group, &copy);
    if (!copy.store.ok() && copy.store.code() != StatusCode::kDataLoss) return copy.store;
  }
  return found;
}

std::string Describe(const Inspection& i) {
  const auto number = [](auto v) { return std::to_string(v.value); };
  std::string out = "member " + i.identity.name + " (id " + log::Hex(i.identity.self.value) +
                    ") of cluster " + log::Hex(i.identity.cluster.value) + "\n";
  if (!i.identity_files.ok()) {
    out += "identity: DAMAGED in one of its two files\n       " + i.identity_files.message() + "\n";
  }
  out += "log:   " + std::string(i.log.ok() ? "whole" : "DAMAGED") + "\n";
  if (!i.log.ok()) out += "       " + i.log.message() + "\n";
  if (i.log_readable) {
    const bool empty = i.shape.last == i.shape.base.index;
    out += (empty ? "       no entries after "
                  : "       entries " + number(i.shape.base.index.Next()) + " to ") +
           Text(EntryAt(i.shape, i.shape.last)) + ", known to be committed up to " +
           number(std::min(i.hard_state.commit, i.shape.last)) + "\n";
  }
  if (!i.lost.empty()) {
    out += "       the data of " + std::to_string(i.lost.size()) +
           " entries is lost, the first is " + number(i.lost.front()) + "\n";
  }
  if (i.rejoin) {
    out += "       no leader has admitted this member since: " + *i.rejoin + "\n";
  }
  out += "store: " + std::string(i.store.ok() ? "whole" : "DAMAGED") + "\n";
  if (!i.store.ok()) out += "       " + i.store.message() + "\n";
  if (i.point && (i.store.ok() || i.store_bytes > 0)) {
    out += "       the state after entry " + Text(i.point->applied) + ", revision " +
           std::to_string(i.point->revision) + ", " + std::to_string(i.point->keys) + " keys, " +
           std::to_string(i.store_bytes) + " bytes\n";
  }
  out += DescribeCopies(i);
  if (i.whole()) return out + "nothing is damaged\n";
  if (std::ranges::any_of(i.copies, [](const auto& copy) { return !copy.second.intact(); })) {
    out +=
        "repair of named stores: start the member; it fetches what it lacks from their other "
        "copies. For a store without any, see docs/operating/stores.md\n";
    if (i.intact()) return out;
  }
  const bool alone = i.identity.alone();
  const bool nothing_needed =
      i.lost.empty() || (i.point && i.lost.back() <= i.point->applied.index);
  if (i.log_readable && nothing_needed && i.store.ok() && !i.rejoin) {
    out += "repair: start the member; it needs nothing from anybody\n";
  } else if (i.log_holds_all()) {
    // A start may only find the damage later, when the log is cut.
    out += alone ? "repair: run `cairn recover`: the log holds everything since the beginning, and "
                   "the state is rebuilt from it\n"
                 : "repair: start the member; its log holds everything since the beginning\n";
  } else if (alone) {
    out += i.store.ok()
               ? "repair: there is no other member; restore the data directory from a copy, "
                 "or see `cairn recover`\n"
               : "repair: there is no other member; restore the data directory from a copy\n";
  } else {
    out +=
        "repair: start the member; it fetches what it lacks from the others as long as a "
        "majority of them is whole. Without one, see `cairn help recover`\n";
  }
  return out;
}

}  // namespace cairn::offline
