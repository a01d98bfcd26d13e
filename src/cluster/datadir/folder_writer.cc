#include "src/cluster/datadir/folder_writer.h"

#include <algorithm>
#include <utility>

#include "src/base/log.h"
#include "src/base/text.h"
#include "src/cluster/apply/skip.h"
#include "src/cluster/member/log_folder.h"
#include "src/cluster/member/repair/lost_log.h"
#include "src/cluster/membership/lineage.h"
#include "src/raft/conf_change/conf_change.h"
#include "src/replication/replica/command_tag.h"
#include "src/replication/wal/segment_files.h"
#include "src/store/auth/records.h"
#include "src/store/mvcc/codec.h"
#include "src/store/mvcc/files/files_home.h"
#include "src/store/mvcc/tables/table_files.h"

namespace cairn::datadir {
namespace {

// The other stores of a new history have no copy of the cluster's users yet. Only the catalog keeps
// them from serving everybody while the default store does not work.
Status NoteWhetherClosed(FolderWriter& writer, placement::StoreMap* map) {
  const auto first = writer.OpenStore(kFirstGroup);
  if (!first.ok()) return first.status();
  std::string value;
  const Result<bool> closed = (*first)->Get(
      mvcc::Family::kSystem, mvcc::kSystemRecordPrefix + std::string(auth::kClosedKey), &value);
  if (closed.ok() && *closed) map->SetClosed(true);
  return closed.status();
}

Status Occupied(const std::string& folder) {
  return {StatusCode::kFailedPrecondition,
          Quoted(folder) +
              " holds data already; give the new member an empty directory, or remove this one if "
              "nobody needs it"};
}

// No process has this tag, so nobody waits for the answer.
SharedBytes TagOfNobody(std::string_view command) {
  BytesArena arena(0);
  return replica::TagCommand(arena, {}, command);
}

}  // namespace

void LogStart::Add(std::string_view command) {
  last = last.Next();
  entries.push_back({term, last, raft::EntryType::kNormal, TagOfNobody(command)});
}

void LogStart::AddChange(const raft::ConfChange& change, std::string_view command) {
  raft::ConfState alone;
  alone.voters = {vote};
  const SharedBytes context = command.empty() ? SharedBytes() : TagOfNobody(command);
  last = last.Next();
  entries.push_back({term, last, raft::EntryType::kConfChange,
                     raft::conf_change::Encode({alone, {change}, context})});
}

FolderWriter::FolderWriter(env::Env env, OfflineFolder folder, Identity identity)
    : env_(env),
      files_(env.files),
      folder_(std::move(folder)),
      member_(folder_.data_dir + "/member"),
      log_folder_(LogFolder(folder_)),
      identity_(std::move(identity)) {}

// ---- Step 1

Status FolderWriter::CheckNew() {
  const auto names = files_.List(member_);
  if (!names.ok() && files_.Exists(member_)) return names.status();
  if (names.ok()) {
    const auto has = [&](std::string_view name) { return std::ranges::count(*names, name) > 0; };
    const bool unused = std::ranges::all_of(*names, [](const std::string& name) {
      return name == "LOCK" || name.starts_with(kRestoreMark);
    });
    const bool unfinished = has(kRestoreMark) && !has("identity") && !has("identity.copy");
    if (!unused && !unfinished) return Occupied(member_);
  }
  const auto contents = member::InspectLogFolder(files_, log_folder_);
  if (!contents.ok()) return contents.status();
  const auto rejoin = member::FindRejoin(files_, log_folder_);
  if (!rejoin.ok()) return rejoin.status();
  if (*rejoin || (contents->has_log() && !IsLogOfMark())) return Occupied(log_folder_);
  return OkStatus();
}

// Whether an interrupted run began the log.
bool FolderWriter::IsLogOfMark() {
  if (log_folder_ == member_ + "/wal") return files_.Exists(MarkPath());
  const auto mark = ReadWholeFile(files_, MarkPath());
  const auto head = wal::ReadIdentity(files_, log_folder_);
  return mark.ok() && head.ok() && *head && *mark == std::to_string((*head)->prefix.log_id);
}

Status FolderWriter::Lock() {
  std::vector<std::string> folders = {member_};
  if (log_folder_ != member_ + "/wal") folders.push_back(log_folder_);
  for (const std::string& folder : folders) {
    if (Status s = files_.CreateDirectories(folder); !s.ok()) return s;
    auto lock = files_.Lock(folder + "/LOCK");
    if (!lock.ok()) {
      return {lock.status().code(), "cannot use " + Quoted(folder) + ": " +
                                        lock.status().message() +
                                        std::string(AsWhom(lock.status()))};
    }
    locks_.push_back(*std::move(lock));
  }
  return OkStatus();
}

// The mark holds the id of the new log. It must be durable before a log that may be on another disk,
// whose head comes before its segments: only so the next run knows whose log that is.
Status FolderWriter::BeginNew() {
  if (Status s = Lock(); !s.ok()) return s;
  if (Status s = CheckNew(); !s.ok()) return s;
  marked_ = true;
  if (Status s = ClearAllButMark(); !s.ok()) return s;
  const uint64_t log_id = wal::DrawLogId(env_.executor.random());
  identity_.log = log_id;
  if (Status s = ReplaceFile(files_, MarkPath(), std::to_string(log_id)); !s.ok()) return s;
  if (Status s = env::SyncFoldersAbove(files_, member_); !s.ok()) return s;
  if (Status s = files_.CreateDirectories(log_folder_); !s.ok()) return s;
  const Status headed = ReplaceFile(files_, log_folder_ + "/" + wal::kIdentityName,
                                    wal::EncodeIdentity(log_id, /*highest_segment=*/0));
  // Filling the first segment takes a while, and an import calls Finish while its source is frozen.
  return headed.ok() ? OpenLog() : headed;
}

// The identity goes first: no start may take the rest for a member.
Status FolderWriter::ClearAllButMark() {
  const auto remove = [this](std::initializer_list<const char*> names) {
    for (const char* name : names) {
      if (Status s = env::RemoveTree(files_, member_ + "/" + name); !s.ok()) return s;
      if (Status s = env::RemoveTree(files_, member_ + "/" + name + ".new"); !s.ok()) return s;
    }
    return files_.SyncDirectory(member_);
  };
  if (Status s = remove({"identity", "identity.copy"}); !s.ok()) return s;
  if (IsLogOfMark()) {
    const Status removed = log_folder_ == member_ + "/wal" ? env::RemoveTree(files_, log_folder_)
                                                           : RemoveLogFiles(files_, log_folder_);
    if (!removed.ok()) return removed;
  }
  if (Status s = env::RemoveTree(files_, ScratchPath()); !s.ok()) return s;
  // The refill note has a repository's secrets, and the next restore may have another source.
  return remove({"store", "groups", "lineage", "lineage.copy", "refill", "refill.bytes"});
}

// This removes the mark last, because a run may remove the other files only while the mark exists.
// If a removal fails, the folder stays unusable, and the next run tries again.
void FolderWriter::Abandon() {
  log_.reset();
  if (!std::exchange(marked_, false)) return;
  Status cleared = ClearAllButMark();
  if (cleared.ok()) cleared = env::RemoveTree(files_, MarkPath());
  if (!cleared.ok()) log::Warn("cannot clean up", {{"error", cleared}});
}

// ---- Steps 2 and 3

Status FolderWriter::RemoveLog() {
  log_is_gone_ = true;
  return RemoveLogFiles(files_, log_folder_);
}

Status FolderWriter::PutLogAside(std::string_view why) {
  log_is_gone_ = true;
  return member::PutLogAside(files_, log_folder_, why, member::FurtherLog::kKeep);
}

Status RemoveLogFiles(env::FileSystem& files, const std::string& folder) {
  const auto contents = member::InspectLogFolder(files, folder);
  if (!contents.ok() || !contents->exists) return contents.status();
  for (const std::string& name : contents->files) {
    // Without its head, nobody would know whose log the rest is.
    if (name == wal::kIdentityName) {
      if (Status s = files.SyncDirectory(folder); !s.ok()) return s;
    }
    if (Status s = files.Remove(folder + "/" + name); !s.ok()) return s;
  }
  return files.SyncDirectory(folder);
}

Result<std::unique_ptr<mvcc::SortedFiles>> FolderWriter::OpenStore(GroupId group) {
  const std::string folder = StoreFolder(folder_, group);
  const auto home = mvcc::FilesHome::Open(files_, folder);
  if (!home.ok()) return home.status();
  unsynced_.insert({home->current(), folder, env::ParentOf(folder), member_});
  return folder_.files.open(files_, home->current());
}

// ---- Steps 4 to 8

env::Routine<Status> FolderWriter::Finish(const FolderPlan& plan) {
  std::optional<member::Catalog> catalog = plan.catalog;
  if (catalog && unsynced_.contains(StoreFolder(folder_, kFirstGroup))) {
    if (Status s = NoteWhetherClosed(*this, &catalog->map); !s.ok()) co_return s;
  }
  if (Status s = SyncStores(); !s.ok()) co_return s;
  if (Status s = WriteIds(plan); !s.ok()) co_return s;
  if (Status s = WriteLineage(plan); !s.ok() || plan.logs.empty()) co_return s;
  const Status written = co_await WriteLogs(plan);
  if (!written.ok()) co_return written;
  if (Status s = plan.check_log ? plan.check_log() : OkStatus(); !s.ok()) co_return s;
  if (Status s = UpgradeLog(); !s.ok()) co_return s;
  if (catalog) {
    if (Status s = member::WriteCatalog(files_, GroupsFolder(folder_), *catalog); !s.ok())
      co_return s;
  }
  co_return Complete(plan);
}

Status FolderWriter::SyncStores() {
  for (const std::string& folder : unsynced_) {
    if (Status s = files_.SyncDirectory(folder); !s.ok()) return s;
  }
  return OkStatus();
}

// The identity names the next log before that exists. A new folder gets no identity before step 8.
Status FolderWriter::WriteIds(const FolderPlan& plan) {
  const bool begins_log = log_is_gone_ && !plan.logs.empty();
  if (begins_log) identity_.log = wal::DrawLogId(env_.executor.random());
  if (plan.cluster) identity_.cluster = *plan.cluster;
  if (marked_ || !(begins_log || plan.cluster || plan.skips)) return OkStatus();
  return WriteIdentity(files_, folder_.data_dir, identity_, /*lock_out=*/plan.skips);
}

Status FolderWriter::WriteLineage(const FolderPlan& plan) {
  if (Status s = plan.draws_lineage ? membership::RenewIdentity(env_, member_) : OkStatus();
      !s.ok())
    return s;
  membership::LineageFile file(env_, member_);
  if (Status s = file.Load(); !s.ok()) return s;
  membership::Lineage next = file.get();
  if (plan.lineage != 0) next = {.identity = plan.lineage, .settled = true, .format = next.format};
  if (plan.skips) next.format = std::max(next.format, apply::kSkips.value);
  return file.Record(next);
}

Status FolderWriter::OpenLog() {
  auto log = wal::Wal::Open(env_, {.directory = log_folder_,
                                   .log_id = identity_.log.value_or(0),
                                   .segment_bytes = folder_.segment_bytes,
                                   .go_on_without_data = true});
  if (!log.ok()) return log.status();
  log_ = *std::move(log);
  return OkStatus();
}

// A write of the log is durable only after all earlier ones.
env::Routine<Status> FolderWriter::WriteLogs(const FolderPlan& plan) {
  if (Status s = log_ == nullptr ? OpenLog() : OkStatus(); !s.ok()) co_return s;
  std::vector<LogStart> logs = plan.logs;
  std::ranges::sort(logs, {}, [this](const LogStart& start) {
    return std::pair(start.group == folder_.group, start.group);
  });
  std::vector<env::Future<Status>> writes;
  for (LogStart& start : logs) {
    if (start.cut) log_->Cut(start.group, *start.cut);  // takes effect with the write
    wal::Write write;
    write.group = start.group;
    write.hard_state = raft::HardState{start.term, start.vote, start.last};
    write.entries = std::move(start.entries);
    write.reset = start.reset;
    log_->Append(std::move(write), writes.emplace_back().Setter());
  }
  Status outcome;
  for (const env::Future<Status>& write : writes) {
    const Status written = co_await write;
    if (outcome.ok()) outcome = written;
  }
  co_await env::NextTurn(env_.executor);  // the log must not be destroyed inside its own completion
  log_.reset();
  co_return outcome;
}

// Without the log's mark, a release before 0.3 would take tables for damage. A recovery may also meet
// the stores of such a release, and leaves their log as it is.
Status FolderWriter::UpgradeLog() {
  if (unsynced_.empty()) {
    const auto home = mvcc::FilesHome::Open(files_, StoreFolder(folder_, folder_.group));
    if (!home.ok() || !mvcc::tables::IsIn(files_, home->current())) return OkStatus();
  }
  return wal::UpgradeIdentity(files_, log_folder_);
}

Status FolderWriter::Complete(const FolderPlan& plan) {
  if (plan.alone_at) {
    const std::vector<membership::Member> self = {
        {identity_.self, identity_.name, *plan.alone_at, {}}};
    if (Status s = NoteExpectedMembers(files_, folder_.data_dir, self); !s.ok()) return s;
    identity_.noted_alone = true;
  }
  if (marked_ || plan.alone_at) {
    identity_.complete = true;
    if (Status s = WriteIdentity(files_, folder_.data_dir, identity_, plan.skips); !s.ok())
      return s;
  }
  // A rejoin request is about promises to peers, or in a log, that the member no longer has.
  if (plan.alone_at || log_is_gone_) return member::ForgetRejoin(files_, log_folder_);
  if (!marked_) return OkStatus();
  if (Status s = files_.Remove(MarkPath()); !s.ok()) return s;
  if (Status s = files_.SyncDirectory(member_); !s.ok()) return s;
  marked_ = false;
  return OkStatus();
}

}  // namespace cairn::datadir
